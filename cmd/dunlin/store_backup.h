/* cmd/dunlin/store_backup.h: `dunlin store backup`, `restore` and `accept`. @file is "-" for standard
 * output or input. All return the exit status. */
#ifndef DUN_CMD_DUNLIN_STORE_BACKUP_H
#define DUN_CMD_DUNLIN_STORE_BACKUP_H

#include <stdbool.h>

int store_backup(const char *dir, const char *file);
int store_restore(const char *dir, const char *file, bool replace);
int store_accept(const char *dir);

#endif
