/* cmd/dunlin/saved_output.h: output that people redirect to a file and rely on later, such as a key,
 * a configuration or a backup. */
#ifndef DUN_CMD_DUNLIN_SAVED_OUTPUT_H
#define DUN_CMD_DUNLIN_SAVED_OUTPUT_H

/* Flushes standard output, and syncs it if it is a file. Returns an exit status, and has reported
 * any error. */
int saved_output_sync(void);

#endif
