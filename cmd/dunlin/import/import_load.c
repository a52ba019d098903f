/* cmd/dunlin/import/import_load.c: see import_map.h. Combines the files and the environment, in the order
 * in which they override each other. */
#include "cmd/dunlin/import/import_map.h"

#include "cmd/dunlin/import/import_env.h"
#include "cmd/dunlin/import/import_helm.h"

#include <stdio.h>

static bool fail_file(struct import *im, const struct import_file *f, const char *why)
{
    (void)snprintf(im->why, sizeof im->why, "%.300s: %s", f->path, why);
    return false;
}

static bool add_environment_file(struct import *im, const struct import_file *f)
{
    static const char *const doubts[ENV_DOUBTS] = {
        [ENV_NO_VALUE] = "has no value in the file; export it, or write NAME=VALUE",
        [ENV_DOLLAR] = "has a $ or ` that stands for something outside the file; write out the "
                       "value, between single quotes",
        [ENV_BACKSLASH] = "has a backslash, which dotenv, systemd and Docker read differently; "
                          "write the value between single quotes",
        [ENV_CURLY] = "begins with a typographic quote; use straight ones"};
    uint32_t ours = 0, others = 0;
    for (const struct tree_node *n = f->root->first; n != NULL; n = n->next) {
        *(source_is_variable(n->key) ? &ours : &others) += 1;
        source_add_variable(
            &im->source,
            &(struct variable){.name = n->key, .value = n->text, .doubt = doubts[n->mark]});
    }
    if (ours == 0)
        return fail_file(im, f,
                         "this environment file has no variable that begins with CENTRIFUGO_");
    if (others > 0)
        source_note(&im->source, NOTE_UNNEEDED, "variables without CENTRIFUGO_",
                    "they are no settings of Centrifugo");
    return true;
}

static void add_process_environment(struct source *s, char *const *environment, bool alone)
{
    for (char *const *e = environment; *e != NULL; e++) {
        char name[TREE_KEY_MAX + 1];
        const char *equals = strchr(*e, '=');
        if (equals == NULL) continue;
        (void)snprintf(name, sizeof name, "%.*s", (int)(equals - *e), *e);
        source_add_variable(s, &(struct variable){.name = name,
                                                  .value = equals + 1,
                                                  .origin = alone ? FROM_INPUT : FROM_SHELL});
    }
}

/* Sets *main_file to the one configuration or values file, if there is any. */
static bool choose_main_file(struct import *im, const struct import_file *files, uint32_t count,
                             const struct import_file **main_file)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct import_file *f = &files[i];
        if (f->kind == FILE_EMPTY && count > 1)
            return fail_file(im, f, "is empty; leave it out if that is right");
        if (f->kind != FILE_CONFIG && f->kind != FILE_VALUES) continue;
        if (*main_file != NULL)
            return fail_file(im, f,
                             "this is a second configuration, but Centrifugo reads one; `helm get "
                             "values RELEASE` prints several files of Helm values as one");
        *main_file = f;
    }
    for (uint32_t i = 0; i < count; i++)
        if (files[i].kind == FILE_OBJECTS &&
            (*main_file == NULL || (*main_file)->kind != FILE_VALUES))
            return fail_file(im, &files[i],
                             "a ConfigMap or Secret of Kubernetes is read only beside the Helm "
                             "values that name it; without those, import the file that it holds, "
                             "as `kubectl get configmap NAME -o jsonpath='{.data.config\\.json}'` "
                             "prints it");
    return true;
}

static bool load(struct import *im, const struct import_file *files, uint32_t count,
                 const struct import_file *main_file, char *const *environment)
{
    struct source *s = &im->source;
    const struct tree_node *config = main_file != NULL ? main_file->root : NULL, *values = NULL;
    if (main_file != NULL && main_file->kind == FILE_VALUES) {
        values = main_file->root;
        config = tree_at(values, "config");
        const struct import_file *unused = helm_add_variables(s, values, files, count);
        if (unused != NULL)
            return fail_file(im, unused,
                             "the Helm values name no Secret or ConfigMap of this file");
    }
    for (uint32_t i = 0; i < count; i++)
        if (files[i].kind == FILE_ENVIRONMENT && !add_environment_file(im, &files[i])) return false;
    add_process_environment(s, environment, count == 0 || files[0].kind == FILE_EMPTY);
    if (values != NULL) helm_add_ports(s, values);
    if (source_init(s, config != NULL && config->kind == TREE_MAP ? config : NULL)) return true;
    (void)snprintf(im->why, sizeof im->why, "%s", s->tree.why);
    return false;
}

/* A result without any of the file's settings would start, and serve nobody. */
static bool check_understood(struct import *im, const struct import_file *f,
                             struct import_counts known)
{
    struct source *s = &im->source;
    if (f == NULL || f->kind == FILE_EMPTY) {
        if (f != NULL)
            source_note(s, NOTE_DIFFERS, "the file", "is empty, so only variables are imported");
        if (known.variables > 0) return true;
        if (f != NULL)
            return fail_file(im, f,
                             "is empty, so there is nothing to import; note that `> FILE` empties "
                             "a file before it is read");
        (void)snprintf(im->why, sizeof im->why,
                       "nothing to import; name a file, or set Centrifugo's CENTRIFUGO_ variables");
        return false;
    }
    if (f->kind == FILE_CONFIG)
        return known.keys > 0 ||
               fail_file(im, f,
                         "none of its keys is a setting of Centrifugo 5 or 6; name "
                         "Centrifugo's configuration, environment file or Helm values");
    if (f->kind == FILE_ENVIRONMENT)
        return known.variables > 0 ||
               fail_file(im, f,
                         "none of its variables gives a value to a setting of Centrifugo 5 or 6");
    return known.keys + known.variables > 0 || s->notes[NOTE_FIX].len > 0 ||
           fail_file(im, f,
                     "these may be Helm values, but their config, env and secrets have no "
                     "setting of Centrifugo");
}

bool import_run(struct import *im, const struct import_file *files, uint32_t count,
                char *const *environment)
{
    const struct import_file *main_file = NULL;
    if (!choose_main_file(im, files, count, &main_file) ||
        !load(im, files, count, main_file, environment))
        return false;
    import_server(im);
    import_channels(im);
    import_losses(&im->source);
    struct import_counts known = import_rest(&im->source);
    if (!check_understood(im, main_file != NULL || count == 0 ? main_file : &files[0], known))
        return false;
    if (im->result.overflow)
        (void)snprintf(im->why, sizeof im->why, "the result: %s", im->result.tree.why);
    return !im->result.overflow;
}
