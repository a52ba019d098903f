/* cmd/dunlin/import/import_file.c: see the header. */
#include "cmd/dunlin/import/import_file.h"

#include "base/assert.h"
#include "cmd/dunlin/import/import_env.h"
#include "transport/codec/json.h"

#include <fnmatch.h>

/* ---- the format ---- */

static bool is_named(const char *path, const char *pattern)
{
    const char *slash = strrchr(path, '/');
    return fnmatch(pattern, slash != NULL ? slash + 1 : path, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

static struct dun_slice first_statement(struct dun_slice text)
{
    while (text.len > 0) {
        struct dun_slice line = json_trim(dun_slice_take(&text, '\n'));
        if (line.len > 0 && line.data[0] != '#' && line.data[0] != ';') return line;
    }
    return dun_slice("", 0);
}

/* Does @line begin with a [table], or have a key before `=`? */
static bool looks_like_toml(struct dun_slice line)
{
    struct dun_slice before_colon = dun_slice_take(&line, ':');
    return before_colon.len > 0 && (before_colon.data[0] == '[' ||
                                    memchr(before_colon.data, '=', before_colon.len) != NULL);
}

static bool has_line(struct dun_slice text, const char *start, bool indented)
{
    while (text.len > 0) {
        struct dun_slice line = dun_slice_take(&text, '\n');
        if (dun_slice_starts(indented ? json_trim(line) : line, start)) return true;
    }
    return false;
}

/* An indented variable may be part of a YAML document, unless that begins with an assignment. */
static bool looks_like_environment(struct dun_slice text)
{
    struct dun_slice first = first_statement(text);
    bool assigns = looks_like_toml(first);
    return has_line(text, "CENTRIFUGO_", assigns) || has_line(text, "export ", assigns) ||
           dun_slice_starts(first, "declare -x ");
}

static bool refuse(struct import_file *f, const char *why)
{
    f->why = why;
    return false;
}

static bool parse_text(struct import_file *f, struct dun_slice text)
{
    struct dun_slice first = first_statement(text);
    bool yaml = is_named(f->path, "*.y?(a)ml"), toml = is_named(f->path, "*.toml");
    if (has_line(text, "[Service]", true))
        return refuse(f, "this is a unit of systemd; name the files that its ExecStart and "
                         "EnvironmentFile lines name, and export its Environment variables");
    f->kind = FILE_CONFIG;
    if (first.len > 0 && !yaml && (first.data[0] == '{' || is_named(f->path, "*.json"))) {
        f->root = tree_read_json(&f->tree, NULL, dun_slice("", 0), text);
    } else if (looks_like_environment(text) ||
               (!yaml && !toml && is_named(f->path, "*.env?(.*)"))) {
        f->root = env_read(&f->tree, text);
        f->kind = FILE_ENVIRONMENT;
    } else if (!yaml && (toml || looks_like_toml(first))) {
        f->root = tree_read_toml(&f->tree, text);
    } else {
        f->root = tree_read_yaml(&f->tree, json_trim(text).len == 0 ? dun_slice("", 0) : text);
    }
    if (f->root == NULL && has_line(text, "apiVersion:", false) && has_line(text, "---", false))
        return refuse(f, "these are several objects of Kubernetes; import the chart's values, or "
                         "the configuration that the ConfigMap holds");
    if (f->root == NULL) return refuse(f, f->tree.why);
    if (f->root->kind != TREE_MAP)
        return refuse(f, "it has neither keys in JSON, YAML or TOML, nor environment variables");
    if (f->root->first == NULL) f->kind = FILE_EMPTY;
    return true;
}

/* ---- the kind ---- */

static bool has_any(const struct tree_node *map, const char *const *paths, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (tree_at(map, paths[i]) != NULL) return true;
    return false;
}

/* Neither version of Centrifugo has any of these keys. */
static bool is_dunlin(const struct tree_node *map)
{
    static const char *const paths[] = {"voters",
                                        "join",
                                        "edges",
                                        "cluster.key",
                                        "cluster.key_file",
                                        "client.listen",
                                        "gossip.listen",
                                        "admin.listen",
                                        "token.hmac_secret",
                                        "token.hmac_secret_file",
                                        "api.key_file",
                                        "store.dir",
                                        "store.max_memory",
                                        "backend.connect_url"};
    return has_any(map, paths, DUN_COUNT(paths));
}

static bool is_values(const struct tree_node *map)
{
    static const char *const maps[] = {"config", "secrets", "env", "image"};
    static const char *const others[] = {"replicaCount", "existingSecret", "envSecret", "envFrom",
                                         "USER-SUPPLIED VALUES"};
    for (size_t i = 0; i < DUN_COUNT(maps); i++) {
        const struct tree_node *n = tree_at(map, maps[i]);
        if (n != NULL && n->kind == TREE_MAP && !n->anchor) return true;
    }
    return has_any(map, others, DUN_COUNT(others));
}

static bool classify_object(struct import_file *f, const char *kind)
{
    f->kind = FILE_OBJECTS;
    return fnmatch("@(Secret|ConfigMap|List)", kind, FNM_EXTMATCH) == 0 ||
           refuse(f, "this is an object of Kubernetes; import the chart's values (`helm get values "
                     "RELEASE`), or the configuration file and variables that the pods get");
}

static bool classify(struct import_file *f)
{
    const struct tree_node *services = tree_at(f->root, "services");
    const struct tree_node *subchart = tree_at(f->root, "centrifugo");
    if (tree_at(f->root, "sops.mac") != NULL)
        return refuse(f, "this file is encrypted; import the output of `sops --decrypt`");
    if (tree_at(f->root, "apiVersion") != NULL && tree_at(f->root, "kind") != NULL)
        return classify_object(f, tree_at(f->root, "kind")->text);
    if (services != NULL && services->kind == TREE_MAP)
        return refuse(f, "this is a Compose file; name the configuration file that it mounts, and "
                         "an environment file with the container's variables, such as the output "
                         "of `docker compose exec -T SERVICE env`");
    if (subchart != NULL && is_values(subchart)) f->root = subchart;
    if (is_dunlin(f->root) || is_dunlin(tree_at(f->root, "config")))
        return refuse(f, "this file is for Dunlin already, so there is nothing to convert");
    if (is_values(f->root)) f->kind = FILE_VALUES;
    return true;
}

bool import_file_parse(struct import_file *f, struct dun_slice text)
{
    return parse_text(f, text) && (f->kind != FILE_CONFIG || classify(f));
}
