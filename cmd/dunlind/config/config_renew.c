/* cmd/dunlind/config/config_renew.c: see the header. */
#include "cmd/dunlind/config/config_renew.h"

#include "base/assert.h"
#include "base/text_file.h"
#include "cmd/dunlind/config/config_api.h"
#include "cmd/dunlind/config/config_merge.h"
#include "cmd/dunlind/config/config_secret.h"
#include "cmd/dunlind/config/config_tls.h"
#include "cmd/dunlind/config/config_token.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

enum { PEM_FILE_MAX = 1 << 20 };

_Static_assert(CONFIG_LIST_MAX + HUB_SCOPED_KEYS_MAX + 2 * TLS_PAIRS_MAX + 8 <= RENEW_FILES_MAX,
               "public keys, API keys, pairs, and the eight keys that name one file");

static const char pem_begin[] = "-----BEGIN ";

static enum renew_kind kind_of(const struct key *k)
{
    if ((k->flags & KEY_TLS) != 0 || strstr(k->name, ".client_ca") != NULL ||
        strstr(k->name, ".crl_file") != NULL)
        return RENEW_TLS;
    if ((k->flags & KEY_CLUSTER) != 0) return RENEW_CLUSTER;
    return dun_slice_starts(dun_slice_str(k->name), "token.") ? RENEW_TOKEN : RENEW_API;
}

static void add_file(struct renew_files *files, const struct key *k, const char *path)
{
    if (path == NULL || strstr(path, pem_begin) != NULL) return; /* a public key may be inline */
    bool is_value = k->kind == MAP || (k->kind == TEXT && (k->flags & KEY_FILE) != 0);
    DUN_ASSERT(files->count < RENEW_FILES_MAX);
    files->at[files->count++] = (struct renew_file){kind_of(k), path, is_value};
}

void config_renew_list(const struct config *c, struct renew_files *out)
{
    out->count = 0;
    for (const struct key *k = config_keys.at; k < config_keys.at + config_keys.count; k++) {
        const void *value = (const char *)c + k->offset;
        const struct config_map *map = value;
        const struct config_list *list = value;
        /* Only a reload builds the table of users, which several sources add to. */
        if ((k->flags & KEY_LIVE) == 0 || ((k->flags & KEY_MQTT) != 0 && kind_of(k) != RENEW_TLS))
            continue;
        for (uint32_t i = 0; k->kind == MAP && i < map->count; i++)
            add_file(out, k, map->at[i].file);
        if ((k->flags & (KEY_FILE | KEY_PATH)) == 0) continue;
        for (uint32_t i = 0; k->kind == LIST && i < list->count; i++)
            add_file(out, k, list->at[i]);
        if (k->kind == TEXT) add_file(out, k, *(char *const *)value);
    }
}

static size_t count_marks(struct dun_slice text, const char *mark)
{
    size_t count = 0, len = strlen(mark);
    for (const uint8_t *at; (at = memmem(text.data, text.len, mark, len)) != NULL; count++)
        text = dun_slice(at + len, text.len - (size_t)(at + len - text.data));
    return count;
}

/* The readers of a bundle would take its first entries, and leave out the one that is cut. */
static bool has_open_block(const char *path)
{
    struct dun_buf text = {0};
    bool is_cut =
        dun_text_file_read(open(path, O_RDONLY | O_CLOEXEC), PEM_FILE_MAX, &text) == 0 &&
        count_marks(dun_buf_view(&text), pem_begin) > count_marks(dun_buf_view(&text), "-----END ");
    dun_text_file_wipe(&text);
    return is_cut;
}

static void check_readable(struct config *c, enum renew_kind kind)
{
    struct renew_files files;
    config_renew_list(c, &files);
    for (const struct renew_file *f = files.at; f < files.at + files.count; f++) {
        const struct config_source at = {.from = dun_slice_str(f->path)};
        struct stat st;
        if (f->kind != kind || f->is_value || stat(f->path, &st) != 0) continue;
        if (!S_ISREG(st.st_mode)) /* waiting for a writer would make the peer deaf to SIGTERM */
            config_fault(c, &at, "is no regular file, so it cannot be read again");
        else if (f->path != c->mqtt.crl_file && has_open_block(f->path)) /* its reader tells */
            config_fault(c, &at, "ends in the middle of a key or certificate");
    }
}

void config_renew(const struct config *used, const struct renew_files *changed, struct config *out)
{
    DUN_ASSERT(changed->count > 0);
    enum renew_kind kind = changed->at[0].kind;
    config_merge(used, used, false, out);
    for (uint32_t i = 0; i < changed->count; i++)
        if (changed->at[i].is_value) config_read_secret_again(out, changed->at[i].path);
    check_readable(out, kind);
    if (out->fault_count != 0) return;
    config_finish(out);
    config_api_check(out);
    if (kind == RENEW_TLS) tls_check(out);
    if (kind == RENEW_TOKEN) token_check(out);
    for (uint32_t i = 0; kind != RENEW_TOKEN && i < used->token_keys.count; i++)
        jwt_keyring_add(&out->token_keys, &used->token_keys.keys[i]);
}
