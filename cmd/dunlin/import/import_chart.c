/* cmd/dunlin/import/import_chart.c: see the header. */
#include "cmd/dunlin/import/import_chart.h"

#include "base/assert.h"

#include <sodium.h>
#include <stdio.h>

#define SECRET_NAME "dunlin"

enum { CLUSTER_KEY_BYTES = 32 };

static struct tree_node *find_node(const struct result *r, const char *key)
{
    struct tree_node *n = r->tree.count > 0 ? r->tree.nodes[0] : NULL;
    for (struct dun_slice rest = dun_slice_str(key); rest.len > 0;)
        n = tree_child(n, dun_slice_take(&rest, '.'));
    return n;
}

/* An emptied section goes too: Helm would read it as null, and drop the chart's defaults. */
static void unlink_node(struct tree_node *n)
{
    for (; n->parent != NULL; n = n->parent) {
        struct tree_node **link = &n->parent->first, *before = NULL;
        for (; *link != n; link = &before->next)
            before = *link;
        *link = n->next;
        if (n->parent->last == n) n->parent->last = before;
        if (n->parent->first != NULL) return;
    }
}

static bool is_literal(const struct tree_node *n)
{
    return dun_slice_starts(dun_slice_str(n->text), RESULT_LITERAL);
}

/* Moves the text of @n into the Secret. */
static void add_entry(struct dun_buf *secret, const char *variable, struct tree_node *n)
{
    dun_buf_printf(secret, "  %s: %s\n", variable,
                   n->text + (is_literal(n) ? strlen(RESULT_LITERAL) : 0));
    n->text[0] = '\0';
}

/* Moves the texts between the references of @n into the Secret, as @variable_PART_1 and so on.
 * Writes the YAML that is left into @out. Such a text is always in plain double quotes. */
static void move_parts(const struct tree_node *n, const char *variable, struct dun_buf *secret,
                       struct dun_buf *out)
{
    const char *end = n->text + strlen(n->text) - 1;
    uint32_t count = 0;
    dun_buf_byte(out, '"');
    for (const char *p = n->text + 1; p < end;) {
        size_t len = 0;
        while (p + len < end && result_reference_at(p + len) == 0)
            len++;
        if (len > 0) {
            dun_buf_printf(secret, "  %s_PART_%u: \"%.*s\"\n", variable, ++count, (int)len, p);
            dun_buf_printf(out, "${%s_PART_%u}", variable, count);
        } else {
            len = result_reference_at(p);
            dun_buf_add(out, p, len);
        }
        p += len;
    }
    dun_buf_byte(out, '"');
}

/* Moves the text of @n into the Secret, and leaves ${@variable} in its place. A reference stays in
 * the configuration, because dunlind expands it only there. */
static void replace_by_variable(struct result *r, struct tree_node *n, const char *variable,
                                struct dun_buf *secret)
{
    struct dun_buf yaml = {0};
    if (result_is_template(n->text)) {
        move_parts(n, variable, secret, &yaml);
    } else {
        dun_buf_printf(&yaml, "\"${%s}\"", variable);
        add_entry(secret, variable, n);
    }
    const struct tree_node *holder =
        tree_add(&r->tree, NULL, dun_slice("", 0), TREE_TEXT, dun_buf_view(&yaml));
    if (holder != NULL)
        n->text = holder->text;
    else
        unlink_node(n); /* dunlind refuses so many keys, which has been noted */
    dun_buf_deinit(&yaml);
}

static void move_secrets(struct result *r, struct dun_buf *secret)
{
    static const char *const secrets[][2] = {
        {"api.key", "DUNLIN_API_KEY"},
        {"token.hmac_secret", "DUNLIN_TOKEN_HMAC_SECRET"},
        {"token.hmac_secret_previous", "DUNLIN_TOKEN_HMAC_SECRET_PREVIOUS"},
        {"client.tls.key_pem", "DUNLIN_CLIENT_TLS_KEY_PEM"}};
    for (size_t i = 0; i < DUN_COUNT(secrets); i++) {
        struct tree_node *n = find_node(r, secrets[i][0]);
        if (n == NULL) continue;
        if (result_is_template(n->text)) {
            /* dunlind refuses DUNLIN_ variables that it does not know. */
            replace_by_variable(r, n, secrets[i][1] + strlen("DUNLIN_"), secret);
        } else {
            add_entry(secret, secrets[i][1], n);
            unlink_node(n);
        }
    }
}

/* Not every header has a DUNLIN_ variable, so its name stays, and its value becomes a ${NAME}. */
static void move_headers(struct result *r, struct dun_buf *secret)
{
    struct tree_node *headers = find_node(r, "backend.static_headers");
    uint32_t count = 0;
    for (struct tree_node *n = headers != NULL ? headers->first : NULL; n != NULL; n = n->next) {
        char variable[32];
        (void)snprintf(variable, sizeof variable, "BACKEND_HEADER_%u", ++count);
        replace_by_variable(r, n, variable, secret);
    }
}

/* A URL's query or user may hold a key or a password. */
static void move_urls(struct result *r, struct dun_buf *secret)
{
    static const char *const urls[][2] = {{"token.jwks_url", "TOKEN_JWKS_URL"},
                                          {"backend.connect_url", "BACKEND_CONNECT_URL"},
                                          {"backend.refresh_url", "BACKEND_REFRESH_URL"},
                                          {"backend.subscribe_url", "BACKEND_SUBSCRIBE_URL"},
                                          {"backend.publish_url", "BACKEND_PUBLISH_URL"},
                                          {"backend.rpc_url", "BACKEND_RPC_URL"}};
    for (size_t i = 0; i < DUN_COUNT(urls); i++) {
        struct tree_node *n = find_node(r, urls[i][0]);
        if (n != NULL && strpbrk(n->text, "?@") != NULL)
            replace_by_variable(r, n, urls[i][1], secret);
    }
}

static void begin_secret(struct dun_buf *secret)
{
    uint8_t bytes[CLUSTER_KEY_BYTES];
    char key[2 * CLUSTER_KEY_BYTES + 1];
    if (sodium_init() < 0) DUN_UNREACHABLE();
    randombytes_buf(bytes, sizeof bytes);
    dun_buf_printf(secret,
                   "apiVersion: v1\nkind: Secret\nmetadata:\n  name: " SECRET_NAME "\n"
                   "stringData:\n  DUNLIN_CLUSTER_KEY: \"%s\"\n",
                   sodium_bin2hex(key, sizeof key, bytes, sizeof bytes));
}

static void print_values(struct import *im, struct dun_buf *values)
{
    struct dun_buf config = {0};
    result_print(&im->result, &config);
    dun_buf_str(values, "existingSecret: " SECRET_NAME "\nconfig:\n");
    for (struct dun_slice rest = dun_buf_view(&config); rest.len > 0;) {
        struct dun_slice line = dun_slice_take(&rest, '\n');
        dun_buf_printf(values, "  %.*s\n", (int)line.len, (const char *)line.data);
    }
    for (uint32_t i = 0; i < im->result.tree.count; i++)
        if (is_literal(im->result.tree.nodes[i]))
            source_note(&im->source, NOTE_FIX, "literal",
                        "Helm drops the tag !literal, so dunlind may take that value for a "
                        "template; write it without one");
    dun_buf_deinit(&config);
}

void import_chart_split(struct import *im, struct dun_buf *values, struct dun_buf *secret)
{
    struct tree_node *listen = find_node(&im->result, "client.listen");
    if (listen != NULL) unlink_node(listen);
    source_note(&im->source, NOTE_DIFFERS, "ports",
                "Dunlin's chart serves clients and the API at service.port, 8000 by default; send "
                "your publishers there");
    if (find_node(&im->result, "client.tls") != NULL ||
        find_node(&im->result, "backend.ca_file") != NULL)
        source_note(&im->source, NOTE_DIFFERS, "certificates",
                    "mount the files that config names with the chart's extraVolumes, or replace "
                    "client.tls by its tlsSecret");
    begin_secret(secret);
    move_secrets(&im->result, secret);
    move_headers(&im->result, secret);
    move_urls(&im->result, secret);
    print_values(im, values);
}
