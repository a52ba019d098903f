/* cmd/dunlin/commands.h: the commands of the tool; most are the file of their name. */
#ifndef DUN_CMD_DUNLIN_COMMANDS_H
#define DUN_CMD_DUNLIN_COMMANDS_H

#include "cmd/args.h"

/* @argv[0] is the command's name. They return the exit status. */
int dunlin_dev(int argc, char **argv);
int dunlin_pub(int argc, char **argv);
int dunlin_sub(int argc, char **argv);
int dunlin_history(int argc, char **argv);
int dunlin_values(int argc, char **argv);
int dunlin_channels(int argc, char **argv);
int dunlin_presence(int argc, char **argv);
int dunlin_connections(int argc, char **argv);
int dunlin_disconnect(int argc, char **argv);
int dunlin_sessions(int argc, char **argv);
int dunlin_drain(int argc, char **argv);
int dunlin_rebalance(int argc, char **argv);
int dunlin_top(int argc, char **argv);
int dunlin_status(int argc, char **argv);
int dunlin_doctor(int argc, char **argv);
int dunlin_voters(int argc, char **argv);
int dunlin_cluster(int argc, char **argv);
int dunlin_store(int argc, char **argv);
int dunlin_bench(int argc, char **argv);
int dunlin_token(int argc, char **argv);
int dunlin_keygen(int argc, char **argv);
int dunlin_completion(int argc, char **argv);
int dunlin_import(int argc, char **argv);

#endif
