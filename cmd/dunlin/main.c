/* cmd/dunlin/main.c: the tool's table of commands. */
#include "cmd/dunlin/commands.h"

#include "base/assert.h"

int main(int argc, char **argv)
{
    static const struct args_command commands[] = {
        {"dev", "run a local cluster in the foreground", dunlin_dev},
        {"pub", "publish a message, or each line of standard input", dunlin_pub},
        {"sub", "print a channel's messages as they come", dunlin_sub},
        {"history", "print the messages that a channel keeps", dunlin_history},
        {"values", "list or remove the last values of channels", dunlin_values},
        {"channels", "list the channels that have subscribers", dunlin_channels},
        {"presence", "list the clients in a channel", dunlin_presence},
        {"connections", "list the connected clients", dunlin_connections},
        {"disconnect", "end the connections of a user, or one client", dunlin_disconnect},
        {"sessions", "list or remove the sessions of MQTT clients", dunlin_sessions},
        {"top", "watch the cluster's health and load", dunlin_top},
        {"status", "show every voter, and which are missing", dunlin_status},
        {"doctor", "look for what is wrong around a peer", dunlin_doctor},
        {"drain", "move all clients of a peer to the others, or undo that", dunlin_drain},
        {"rebalance", "move clients until the peers have equal shares", dunlin_rebalance},
        {"voters", "list or change the voters, or declare one gone", dunlin_voters},
        {"cluster", "found a cluster, or end its upgrade", dunlin_cluster},
        {"store", "back up, restore or verify a data directory", dunlin_store},
        {"bench", "measure a running cluster; runs dunlin-bench", dunlin_bench},
        {"token", "make a JWT for a client", dunlin_token},
        {"keygen", "make a cluster key, or a secret for the API or tokens", dunlin_keygen},
        {"completion", "print the completion script for bash, zsh or fish", dunlin_completion},
        {"import-centrifugo", "print a dunlin.yaml for a configuration of Centrifugo",
         dunlin_import},
    };
    const struct args_program program = {
        .name = "dunlin",
        .version = DUN_VERSION " (" DUN_GIT_COMMIT ")",
        .commands = commands,
        .command_count = DUN_COUNT(commands),
        .more =
            "\n"
            "With --server URL=WEIGHT,... a server of weight 2 is chosen twice as often as one of\n"
            "weight 1, and one of weight 0 only if no other responds. Other users of a machine "
            "can\n"
            "see your command line, so give secrets in files or variables.\n\n"

            "Exit status: 0 success, 1 the server refused (status: the cluster is not whole; "
            "doctor:\n"
            "a check has failed), 64 bad usage, 69 no server could be reached, 71 an error of "
            "this\n"
            "host (a port is taken, a file or the output cannot be written), 75 the outcome is\n"
            "unknown (a change was neither confirmed nor refused, or a peer did not answer).\n",
    };
    return args_main(&program, argc, argv);
}
