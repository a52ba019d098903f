/* cmd/dunlind/config/config_secret.c: reads secrets from files; see the header. */
#include "cmd/dunlind/config/config_secret.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/text.h"
#include "base/text_file.h"
#include "cmd/dunlind/config/config_keys.h"
#include "cmd/dunlind/config/config_users.h"
#include "cmd/secret_text.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { KEY_NAME_MAX = 2 * CONFIG_VARIABLE_MAX, USERS_FILE_MAX = 64 << 20 };

struct secret_file {
    const char *key; /* the setting that names the file, such as "api.key_file" */
    const char *path;
    const struct config_source *at;
    bool multiline;
    bool is_list;       /* of users or their rights */
    const char *remedy; /* if the file is missing or empty */
};

/* ---- reading one file ---- */

static void file_fault(struct config *c, const struct secret_file *f, const char *what)
{
    config_fault(c, f->at, "%s: %.200s %s", f->key, f->path, what);
}

static void read_fault(struct config *c, const struct secret_file *f, int error)
{
    char directory[256], note[sizeof directory + 128] = "", word[DUN_SHELL_WORD_SIZE];
    char remedy[CONFIG_WHY_MAX];
    /* A list with passwords, given instead of its file, would have a colon. */
    bool is_shown = secret_text_is_path(f->path) || (f->is_list && strchr(f->path, ':') == NULL);
    const char *hidden = "; the name is not shown, as it could be the secret itself";
    if (f->path[0] != '/' && getcwd(directory, sizeof directory) != NULL)
        (void)snprintf(note, sizeof note, " (the working directory is %s%s)", directory,
                       is_shown ? "" : hidden);
    const char *file = is_shown ? dun_text_shell_word(f->path, "FILE", word) : "FILE";
    (void)snprintf(remedy, sizeof remedy,
                   "let the service's user read it: chgrp dunlin %s; chmod 640 %s", file, file);
    config_fault(c, f->at, "%s: cannot read %.200s: %s; %s%s", f->key,
                 is_shown ? f->path : "the file", strerror(error),
                 error == EACCES ? remedy : f->remedy, note);
}

/* Returns -1 after it has added a fault. */
static int open_secret(struct config *c, const struct secret_file *f)
{
    struct stat st;
    char word[DUN_SHELL_WORD_SIZE];
    if (stat(f->path, &st) != 0) {
        read_fault(c, f, errno);
        return -1;
    }
    if (!S_ISDIR(st.st_mode) && (st.st_mode & S_IWOTH) != 0) {
        config_fault(c, f->at,
                     "%s: all users of this host may change %.200s; leave it to the service: chmod "
                     "o= %s",
                     f->key, f->path, dun_text_shell_word(f->path, "FILE", word));
        return -1;
    }
    if (c->reloading && !S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode)) {
        /* Waiting for a writer would block the thread that handles SIGTERM. */
        file_fault(c, f, "is a pipe or a device, so it can be read at the start only");
        return -1;
    }
    int fd = open(f->path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) read_fault(c, f, errno);
    return fd;
}

/* Returns the text of the file within @text, or NULL after it has added a fault. */
static char *read_text(struct config *c, const struct secret_file *f, struct dun_buf *text)
{
    int fd = open_secret(c, f);
    if (fd < 0) return NULL;
    int error = dun_text_file_read(fd, f->is_list ? USERS_FILE_MAX : CONFIG_SECRET_MAX, text);
    if (error == EFBIG)
        file_fault(c, f,
                   f->is_list ? "is larger than 64 MiB; is it the right file?"
                              : "is larger than 64 KiB; is it the right file?");
    else if (error == EILSEQ)
        file_fault(c, f, "is binary or badly encoded; save it as UTF-8");
    else if (error != 0)
        read_fault(c, f, error);
    return error == 0 ? secret_text_trim((char *)text->data) : NULL;
}

/* @path is NULL if the secret was given directly. */
static void warn_if_doubtful(struct config *c, const char *key, const char *secret,
                             const char *path, const struct config_source *at)
{
    const char *doubt = secret == NULL ? NULL : secret_text_doubt(secret);
    if (doubt == NULL) return;
    config_warn(c, at, "%s: %.200s %s; unless that belongs to the secret, remove it at all peers",
                key, path != NULL ? path : "the value", doubt);
}

/* Returns the secret within @text, or NULL after it has added a fault. */
static const char *read_secret(struct config *c, const struct secret_file *f, struct dun_buf *text)
{
    char *secret = read_text(c, f, text);
    if (secret == NULL) return NULL;
    if (!f->multiline) secret = secret_text_trim_blank_lines(secret);
    if (!f->multiline && secret[0] == '\0') {
        file_fault(c, f, "is empty; write the secret into it");
        return NULL;
    }
    if (!f->multiline && strpbrk(secret, "\r\n") != NULL) {
        file_fault(c, f, "has more than one line; write only the secret into it");
        return NULL;
    }
    if (!f->multiline) warn_if_doubtful(c, f->key, secret, f->path, f->at);
    config_warn_if_public(c, f->key, f->path, f->at);
    return secret;
}

/* Sets @key to the content of the file, with the same checks as any other value. */
static void set_from_file(struct config *c, const char *key, const struct secret_file *f)
{
    struct dun_buf text = {};
    const char *secret = read_secret(c, f, &text);
    if (secret != NULL) config_set(c, key, secret, *f->at);
    dun_text_file_wipe(&text);
}

/* ---- value or file ---- */

enum layer { LAYER_DEFAULT, LAYER_FILE, LAYER_ENVIRONMENT, LAYER_COMMAND_LINE };

static enum layer layer_of(const struct config_source *at)
{
    if (at->from.len == 0) return LAYER_DEFAULT;
    if (at->line != 0) return LAYER_FILE;
    return at->from.data[0] == '-' ? LAYER_COMMAND_LINE : LAYER_ENVIRONMENT;
}

/* Does the file form override the value? If one source has both, this adds a fault. */
static bool file_wins(struct config *c, const char *key, const struct config_source *value,
                      const char *file_key, const struct config_source *file)
{
    if (layer_of(file) == layer_of(value))
        config_fault(c, file, "%s: %s is set too, by %.*s; remove one of the two", file_key, key,
                     (int)value->from.len, (const char *)value->from.data);
    return layer_of(file) > layer_of(value);
}

/* The row at @index is a secret, and the next row names its file or files. */
static void resolve_key(struct config *c, uint32_t index)
{
    const struct key *k = &config_keys.at[index], *file = k + 1;
    const struct config_source at = c->sources[index + 1];
    DUN_ASSERT(index + 1 < config_keys.count && (file->flags & KEY_FILE) != 0);
    if (at.from.len == 0 || at.refused) return;
    if (!file_wins(c, k->name, &c->sources[index], file->name, &at)) {
        config_unset(c, index + 1);
        return;
    }
    config_unset(c, index);
    const void *value = (const char *)c + file->offset;
    if (file->kind == LIST) { /* private keys, which OpenSSL reads */
        const struct config_list *paths = value;
        for (uint32_t i = 0; i < paths->count; i++)
            config_warn_if_public(c, file->name, paths->at[i], &at);
        return;
    }
    bool cluster = (k->flags & KEY_CLUSTER) != 0;
    const char *path = *(char *const *)value;
    char remedy[CONFIG_WHY_MAX] = "name the file that holds the secret", word[DUN_SHELL_WORD_SIZE];
    if (cluster)
        (void)snprintf(remedy, sizeof remedy,
                       "make it with `dunlin keygen --out %s`, or copy it from a peer that has it",
                       secret_text_is_path(path) ? dun_text_shell_word(path, "FILE", word)
                                                 : "FILE");
    const struct secret_file f = {file->name, path, &at, cluster, false, remedy};
    set_from_file(c, k->name, &f);
}

/* ---- entries of maps ---- */

static struct config_pair *find_pair(struct config_map *m, struct dun_slice name)
{
    for (uint32_t i = 0; i < m->count; i++)
        if (dun_slice_is(name, m->at[i].name)) return &m->at[i];
    return NULL;
}

static struct config_pair take_pair(struct config_map *m, struct config_pair *p)
{
    struct config_pair taken = *p;
    m->count--;
    memmove(p, p + 1, (size_t)(m->at + m->count - p) * sizeof *p);
    return taken;
}

static bool is_pem_key(const char *key)
{
    return strstr(key, "key.pem") != NULL;
}

/* Replaces the entry NAME_file at @p with the entry NAME. */
static void resolve_pair(struct config *c, const struct key *k, struct config_map *m,
                         struct config_pair *p)
{
    char key[KEY_NAME_MAX], file_key[KEY_NAME_MAX];
    struct config_pair file = take_pair(m, p);
    struct dun_slice name = dun_slice(file.name, config_file_stem(file.name));
    (void)snprintf(key, sizeof key, "%s.%.*s", k->name, (int)name.len, file.name);
    (void)snprintf(file_key, sizeof file_key, "%s.%.*s_file", k->name, (int)name.len, file.name);
    struct config_pair *value = find_pair(m, name);
    if (value == NULL || file_wins(c, key, &value->source, file_key, &file.source)) {
        if (value != NULL) config_free_pair(take_pair(m, value));
        const struct secret_file f = {file_key,     file.value,
                                      &file.source, is_pem_key(key),
                                      false,        "name the file that holds the secret"};
        set_from_file(c, key, &f);
        value = find_pair(m, name);
        if (value != NULL) {
            value->file = dun_strdup(file.value);
            /* Even if its own name ends in _file, it now holds the secret and not a path. */
            if (value->names_file) config_check_secret(c, key, value->value, &value->source);
            value->names_file = false;
        }
    }
    config_free_pair(file);
}

/* librdkafka reads these files itself. */
static bool names_kafka_secret(const char *name)
{
    return strcmp(name, "ssl.key.location") == 0 || strcmp(name, "ssl.keystore.location") == 0 ||
           strcmp(name, "sasl.kerberos.keytab") == 0;
}

static void resolve_map(struct config *c, const struct key *k)
{
    struct config_map *m = (void *)((char *)c + k->offset);
    char key[KEY_NAME_MAX];
    for (uint32_t i = 0; i < m->count;) {
        struct config_pair *p = &m->at[i];
        (void)snprintf(key, sizeof key, "%s.%s", k->name, p->name);
        /* An API key may have a name such as upload_file. Then api.scopes has that name too. */
        bool own_name =
            m == &c->api_keys && find_pair(&c->api_scopes, dun_slice_str(p->name)) != NULL;
        if (p->names_file && !own_name) {
            resolve_pair(c, k, m, p);
            i = 0; /* entries have moved */
            continue;
        }
        if (p->names_file) config_check_secret(c, key, p->value, &p->source);
        p->names_file = false;
        i++;
    }
    for (uint32_t i = 0; i < m->count && config_is_kafka(k); i++)
        if (names_kafka_secret(m->at[i].name))
            config_warn_if_public(c, m->at[i].name, m->at[i].value, &m->at[i].source);
}

/* Covers the secrets of @k that came from no file. Quotes are usual in the value of a header. */
static void check_direct_secrets(struct config *c, const struct key *k)
{
    const void *value = (const char *)c + k->offset;
    const struct config_map *m = value;
    char key[KEY_NAME_MAX];
    if ((k->flags & (KEY_LINES | KEY_HEADERS)) != 0) return;
    if (k->kind == TEXT && (k->flags & KEY_SECRET) != 0 &&
        config_source_of(c, k[1].name)->from.len == 0)
        warn_if_doubtful(c, k->name, *(char *const *)value, NULL, config_source_of(c, k->name));
    for (uint32_t i = 0; k->kind == MAP && i < m->count; i++) {
        (void)snprintf(key, sizeof key, "%s.%s", k->name, m->at[i].name);
        if (m->at[i].file == NULL && config_is_secret(key) && !is_pem_key(key))
            warn_if_doubtful(c, key, m->at[i].value, NULL, &m->at[i].source);
    }
}

void config_read_secrets(struct config *c)
{
    for (uint32_t i = 0; i < config_keys.count; i++) {
        const struct key *k = &config_keys.at[i];
        if (k->kind == MAP)
            resolve_map(c, k);
        else if (k->kind == TEXT && (k->flags & KEY_SECRET) != 0)
            resolve_key(c, i);
        check_direct_secrets(c, k);
    }
}

/* ---- the users of MQTT ---- */

static char *read_password(struct config *c, const char *key, const char *path,
                           const struct config_source *at)
{
    const struct secret_file f = {key,   path,  at,
                                  false, false, "name the file that holds the password"};
    struct dun_buf text = {};
    const char *secret = read_secret(c, &f, &text);
    char *password = secret == NULL ? NULL : dun_strdup(secret);
    dun_text_file_wipe(&text);
    return password;
}

/* Reads the file that @key names into @text. Returns the start of its content, which ends with a NUL,
 * or NULL if there is no such file or after it has added a fault. */
static char *read_users_file(struct config *c, const char *key, const char *path,
                             struct dun_buf *text)
{
    const struct secret_file f = {key,  path, config_source_of(c, key),
                                  true, true, "name the file that lists the users or their rights"};
    char *all = path == NULL ? NULL : read_text(c, &f, text);
    /* The users' file may take all its passwords from elsewhere, which its reader finds out. */
    if (all != NULL && path == c->mqtt.password_file) config_warn_if_public(c, key, path, f.at);
    return all;
}

/* It is no error, because a fleet may begin without devices. */
static void warn_of_empty(struct config *c, const char *key, const char *path, const char *entry)
{
    if (c->fault_count != 0) return;
    config_warn(c, config_source_of(c, key),
                "%s: %.200s has no %s, which may lock devices out; check what wrote the file", key,
                path, entry);
}

void config_read_users(struct config *c, char *const *environ_)
{
    struct dun_buf yaml = {0}, hashes = {0}, acl = {0};
    size_t mentions = c->mqtt.users.mentions;
    char *text = read_users_file(c, "mqtt.users_file", c->mqtt.users_file, &yaml);
    if (text != NULL) config_read_users_text(c, c->mqtt.users_file, text, environ_);
    if (text != NULL && c->mqtt.users.mentions == mentions)
        warn_of_empty(c, "mqtt.users_file", c->mqtt.users_file, "user");
    dun_text_file_wipe(&yaml);
    mentions = c->mqtt.users.mentions;
    text = read_users_file(c, "mqtt.password_file", c->mqtt.password_file, &hashes);
    if (text != NULL) config_users_read_hashes(c, c->mqtt.password_file, text);
    if (text != NULL && c->mqtt.users.mentions == mentions)
        warn_of_empty(c, "mqtt.password_file", c->mqtt.password_file, "user");
    dun_text_file_wipe(&hashes);
    text = read_users_file(c, "mqtt.acl_file", c->mqtt.acl_file, &acl);
    if (text != NULL && !config_users_read_acl(c, text))
        warn_of_empty(c, "mqtt.acl_file", c->mqtt.acl_file, "rule");
    dun_buf_deinit(&acl);
    const char *name = c->mqtt.namespace;
    uint32_t n = name == NULL ? c->namespace_count : config_namespace_place(c, name);
    config_users_build(c, n < c->namespace_count ? &c->namespaces[n] : NULL, read_password);
}

/* ---- a file that was renewed ---- */

static const char restore[] = "put the file back";

static void read_pairs_again(struct config *c, const struct key *k, const char *path)
{
    struct config_map *m = (void *)((char *)c + k->offset);
    char key[KEY_NAME_MAX];
    for (struct config_pair *p = m->at; p < m->at + m->count; p++) {
        if (p->file == NULL || strcmp(p->file, path) != 0) continue;
        (void)snprintf(key, sizeof key, "%s.%s", k->name, p->name);
        set_from_file(c, key, &(struct secret_file){key, path, &p->source, false, false, restore});
        if (p->names_file)
            config_check_secret(c, key, p->value, &p->source); /* see resolve_pair() */
        p->names_file = false;
    }
}

void config_read_secret_again(struct config *c, const char *path)
{
    for (uint32_t i = 0; i < config_keys.count; i++) {
        const struct key *k = &config_keys.at[i];
        if ((k->flags & KEY_LIVE) == 0) continue;
        if (k->kind == MAP) read_pairs_again(c, k, path);
        if (k->kind != TEXT || (k->flags & KEY_FILE) == 0) continue;
        const char *named = *(char *const *)((const char *)c + k->offset);
        const struct secret_file f = {
            k->name, path, &c->sources[i], (k->flags & KEY_CLUSTER) != 0, false, restore};
        if (named != NULL && strcmp(named, path) == 0) set_from_file(c, k[-1].name, &f);
    }
}
