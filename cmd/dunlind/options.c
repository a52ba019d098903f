/* cmd/dunlind/options.c: see the header. */
#include "cmd/dunlind/options.h"

#include "base/assert.h"
#include "cmd/dunlind/config/config_check.h"
#include "cmd/dunlind/config/config_secret.h"
#include "cmd/dunlind/config/schema.h"
#include "cmd/secret_text.h"
#include "cmd/spelling.h"
#include "transport/codec/log_json.h"

#include <errno.h>
#include <getopt.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static const char usage[] =
    "usage: dunlind [--config FILE] [--name NAME] [--voters A,B,C] [--join HOST:PORT,...]\n"
    "               [--client ADDR:PORT] [--gossip ADDR:PORT] [--replication ADDR:PORT]\n"
    "               [--admin ADDR:PORT] [--restored] [--print-schema]\n"
    "               [--set KEY=VALUE]... [--check] [--print-config] [--dev] [--version] [--help]\n";

static const char help[] =
    "\nRuns one peer of a Dunlin cluster in the foreground; logs go to stderr.\n\n"
    "  --config FILE        YAML file; see docs/run/configuration.md\n"
    "  --name NAME          this peer's name (default: the host's)\n"
    "  --voters A,B,C       the peers that found the cluster, or how many; without it, a peer\n"
    "                       with --join is no voter\n"
    "  --join HOST:PORT,...  gossip addresses of some peers\n"
    "  --client ADDR:PORT   where clients connect (default :8000, with --dev\n"
    "                       127.0.0.1:8000; port 0 picks one)\n"
    "  --gossip ADDR:PORT   membership (default :7946, without a key 127.0.0.1:7946)\n"
    "  --replication ADDR:PORT  messages between peers (default :7947, likewise)\n"
    "  --admin ADDR:PORT    health, metrics and the dashboard (default :7948, with --dev\n"
    "                       127.0.0.1:7948); or none\n"
    "  --set KEY=VALUE      any key of the file, e.g. --set store.max_memory=1GiB\n"
    "  --restored           store.dir comes from a backup; give it for one start only\n"
    "  --check              report all errors in the configuration and exit; without other\n"
    "                       options it checks /etc/dunlin/dunlin.yaml\n"
    "  --print-config       print it, with the source of each value and without secrets, and exit\n"
    "  --print-schema       print the JSON Schema of the file, for editors, and exit\n"
    "  --dev                anonymous clients, open API, history in the default namespace\n"
    "  --version, --help\n\n"
    "Later wins: file, environment (DUNLIN_STORE_MAX_MEMORY=...), --set, the options above.\n"
    "A time needs a unit, such as 500ms, 2s or 1h: --set client.drain_time=30s.\n"
    "Each secret can be a value or a file: DUNLIN_API_KEY or DUNLIN_API_KEY_FILE.\n"
    "Exit status: 0 clean stop, 64 bad usage, 71 the host refuses an address, a thread or\n"
    "the output, 74 store.dir cannot be written, 78 bad configuration, or another live peer\n"
    "has this one's name.\n";

enum {
    OPT_CONFIG = 256,
    OPT_SET,
    OPT_CHECK,
    OPT_PRINT,
    OPT_DEV,
    OPT_RESTORED,
    OPT_VERSION,
    OPT_HELP,
    OPT_KEY
};

static const struct option options[] = {{"config", required_argument, NULL, OPT_CONFIG},
                                        {"set", required_argument, NULL, OPT_SET},
                                        {"check", no_argument, NULL, OPT_CHECK},
                                        {"print-config", no_argument, NULL, OPT_PRINT},
                                        /* One value keeps --print short for the first. */
                                        {"print-schema", no_argument, NULL, OPT_PRINT},
                                        {"dev", no_argument, NULL, OPT_DEV},
                                        {"restored", no_argument, NULL, OPT_RESTORED},
                                        {"version", no_argument, NULL, OPT_VERSION},
                                        {"help", no_argument, NULL, OPT_HELP},
                                        {"name", required_argument, NULL, OPT_KEY},
                                        {"voters", required_argument, NULL, OPT_KEY + 1},
                                        {"join", required_argument, NULL, OPT_KEY + 2},
                                        {"client", required_argument, NULL, OPT_KEY + 3},
                                        {"gossip", required_argument, NULL, OPT_KEY + 4},
                                        {"replication", required_argument, NULL, OPT_KEY + 5},
                                        {"admin", required_argument, NULL, OPT_KEY + 6},
                                        {NULL, 0, NULL, 0}};
static const struct {
    const char *key, *option;
} option_keys[] = {{"name", "--name"},
                   {"voters", "--voters"},
                   {"join", "--join"},
                   {"client.listen", "--client"},
                   {"gossip.listen", "--gossip"},
                   {"replication.listen", "--replication"},
                   {"admin.listen", "--admin"}};

_Static_assert(DUN_COUNT(option_keys) == OPTIONS_KEYS, "each has a value");

/* getopt's own messages would repeat the whole of --api-key=SECRET. */
static void complain_of_option(const char *word, bool lacks_value)
{
    char typed[64];
    int dashes = (int)strspn(word, "-"), len = (int)strcspn(word, "=");
    if (optopt > 0 && optopt < OPT_CONFIG)
        (void)fprintf(stderr, "dunlind: invalid option -- '%c'\n", optopt);
    else if (optopt != 0)
        (void)fprintf(stderr, "dunlind: option '%.*s' %s\n", len, word,
                      lacks_value ? "requires an argument" : "doesn't allow an argument");
    else
        (void)fprintf(stderr, "dunlind: unrecognized option '%.*s'\n", len, word);
    if (optopt != 0) return;
    (void)snprintf(typed, sizeof typed, "%.*s", len - dashes, word + dashes);
    for (const struct option *o = options; o->name != NULL; o++) {
        if (!spelling_is_near(typed, o->name)) continue;
        (void)fprintf(stderr, "Did you mean --%s?\n", o->name);
        return;
    }
}

static void print_schema(void)
{
    struct dun_buf out = {0};
    schema_write(&out);
    (void)fwrite(out.data, 1, out.len, stdout);
    dun_buf_deinit(&out);
}

int options_parse(int argc, char **argv, const char *commit, struct command_line *cl)
{
    for (int o, at = 0; (o = getopt_long(argc, argv, ":", options, &at)) != -1;) {
        if (o == OPT_CONFIG) {
            cl->file = optarg;
        } else if (o == OPT_SET && cl->set_count < OPTIONS_SETS_MAX) {
            cl->sets[cl->set_count++] = optarg;
        } else if (o == OPT_CHECK) {
            cl->check = true;
        } else if (o == OPT_PRINT && strcmp(options[at].name, "print-schema") == 0) {
            print_schema();
            return EXIT_CLEAN;
        } else if (o == OPT_PRINT) {
            cl->print = true;
        } else if (o == OPT_DEV) {
            cl->dev = true;
        } else if (o == OPT_RESTORED) {
            cl->restored = true;
        } else if (o == OPT_VERSION) {
            printf("dunlind %s (%s)\n", DUN_VERSION, commit);
            return EXIT_CLEAN;
        } else if (o == OPT_HELP) {
            printf("%s%s", usage, help);
            return EXIT_CLEAN;
        } else if (o >= OPT_KEY) {
            cl->values[o - OPT_KEY] = optarg;
        } else {
            if (o != OPT_SET) complain_of_option(argv[optind - 1], o == ':');
            (void)fputs(usage, stderr);
            return EXIT_USAGE;
        }
    }
    if (optind == argc) return -1;
    char shown[SECRET_TEXT_SHOWN_SIZE];
    /* After --set KEY, a stray word is the key's value. */
    (void)fprintf(stderr, "dunlind: unexpected argument \"%s\"\n%s",
                  cl->set_count > 0 ? "***" : secret_text_shown(argv[optind], shown), usage);
    return EXIT_USAGE;
}

static int apply_sets(struct config *c, const struct command_line *cl)
{
    char key[256], shown[SECRET_TEXT_SHOWN_SIZE];
    for (int i = 0; i < cl->set_count; i++) {
        const char *eq = strchr(cl->sets[i], '=');
        if (eq == NULL || (size_t)(eq - cl->sets[i]) >= sizeof key) {
            (void)fprintf(stderr, "dunlind: --set %s: write --set KEY=VALUE\n",
                          secret_text_shown(cl->sets[i], shown));
            return EXIT_USAGE;
        }
        memcpy(key, cl->sets[i], (size_t)(eq - cl->sets[i]));
        key[eq - cl->sets[i]] = '\0';
        config_set(c, key, eq + 1, (struct config_source){.from = dun_slice_str("--set")});
    }
    for (size_t i = 0; i < DUN_COUNT(option_keys); i++)
        if (cl->values[i] != NULL)
            config_set(c, option_keys[i].key, cl->values[i],
                       (struct config_source){.from = dun_slice_str(option_keys[i].option)});
    return -1;
}

int options_read_config(struct config *c, const struct command_line *cl)
{
    if (cl->dev) config_set_dev(c); /* the weakest: whatever is given comes over it */
    bool is_whole = cl->file == NULL || config_read_file(c, cl->file, environ);
    config_read_environment(c, environ);
    int status = apply_sets(c, cl);
    if (status != -1) return status;
    /* The checks below can end the process. What --check and --print-config say is no log. */
    if (c->log_format != 0 && !c->reloading && !cl->check && !cl->print)
        dun_log_set_encoder(log_json_encode);
    /* The remaining checks would report the file's unread keys as missing. */
    if (!is_whole) return -1;
    config_read_secrets(c);
    config_read_users(c, environ);
    config_check(c);
    return -1;
}

void options_read_again(struct config *c, const struct command_line *cl)
{
    struct stat st;
    if (cl->file != NULL && stat(cl->file, &st) == 0 && !S_ISREG(st.st_mode)) {
        /* We would wait for it for ever, and be deaf to SIGTERM. */
        config_fault(c, &(struct config_source){.from = dun_slice_str(cl->file)},
                     "is a pipe or a device, so it can be read at the start only");
        return;
    }
    int status = options_read_config(c, cl);
    DUN_ASSERT(status == -1); /* the command line is the same */
}

#define INSTALLED_FILE "/etc/dunlin/dunlin.yaml"

static bool has_installed_file(void)
{
    return access(INSTALLED_FILE, F_OK) == 0 || errno == EACCES;
}

static bool configures_by_options(const struct command_line *cl)
{
    for (size_t i = 0; i < DUN_COUNT(option_keys); i++)
        if (cl->values[i] != NULL) return true;
    return cl->dev || cl->set_count > 0;
}

void options_choose_checked_file(struct command_line *cl)
{
    if (cl->file == NULL && !configures_by_options(cl) && has_installed_file())
        cl->file = INSTALLED_FILE;
}

void options_tell_checked_file(const struct config *c, const char *file)
{
    if (file == NULL) {
        (void)fprintf(stderr, "dunlind: checked no file, only options and variables; %s\n",
                      has_installed_file() ? "add --config " INSTALLED_FILE " for the installed one"
                                           : INSTALLED_FILE " does not exist");
        return;
    }
    for (struct dun_slice rest = dun_buf_view(&c->faults); rest.len > 0;) {
        struct dun_slice line = dun_slice_take(&rest, '\n');
        if (dun_slice_is(dun_slice_take(&line, ':'), file)) return;
    }
    (void)fprintf(stderr, "dunlind: checked %s\n", file);
}
