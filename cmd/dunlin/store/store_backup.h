/* cmd/dunlin/store/store_backup.h: `dunlin store backup`, `restore`, `accept`, `reset`, and `check` of a backup.
 * @file is "-" for standard output or input. All return the exit status. */
#ifndef DUN_CMD_DUNLIN_STORE_STORE_BACKUP_H
#define DUN_CMD_DUNLIN_STORE_STORE_BACKUP_H

#include <stdbool.h>

int store_backup(const char *dir, const char *file, bool force);
int store_check_backup(const char *file, bool json);
int store_restore(const char *dir, const char *file, bool replace);
int store_accept(const char *dir);
int store_reset_directory(const char *dir);

#endif
