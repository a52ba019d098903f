/* cmd/dunlin/completion.c: prints a shell's completion script. */
#include "cmd/dunlin/commands.h"

#include "base/assert.h"

#include <stdio.h>
#include <string.h>

/* The package installs these scripts too. */
static const unsigned char bash[] = {
#embed "../../deploy/package/completion.bash" suffix(, 0)
};
static const unsigned char zsh[] = {
#embed "../../deploy/package/completion.zsh" suffix(, 0)
};
static const unsigned char fish[] = {
#embed "../../deploy/package/completion.fish" suffix(, 0)
};

int dunlin_completion(int argc, char **argv)
{
    static const struct {
        const char *name;
        const unsigned char *script;
    } shells[] = {{"bash", bash}, {"zsh", zsh}, {"fish", fish}};
    const struct args args = {
        .usage = "completion bash|zsh|fish",
        .summary = "Prints a script with which that shell completes dunlin, dunlind and\n"
                   "dunlin-bench. The Debian package installs these scripts by itself.",
        .more = "Otherwise, add one of these lines to your shell's start-up file:\n\n"
                "  source <(dunlin completion bash)   # ~/.bashrc\n"
                "  source <(dunlin completion zsh)    # ~/.zshrc, after compinit\n"
                "  dunlin completion fish | source    # ~/.config/fish/config.fish",
        .words_min = 1,
        .words_max = 1,
    };
    struct args_parsed p;
    int status;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    for (size_t i = 0; i < DUN_COUNT(shells); i++) {
        if (strcmp(p.words[0], shells[i].name) != 0) continue;
        (void)fputs((const char *)shells[i].script, stdout);
        return EXIT_FINE;
    }
    return args_fail(EXIT_USAGE, "completion: \"%.60s\" is not known; write bash, zsh or fish",
                     p.words[0]);
}
