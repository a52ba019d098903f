/* cmd/dunlin/top/top_terminal.h: the terminal while `dunlin top` runs: single keys, the alternate
 * screen, and the signals that end or suspend the program.
 * (1) The terminal is restored on every way out that a program can see: top_terminal_close(), a
 *     signal that ends it, a crash, and Ctrl-Z.
 * (2) The keyboard is left alone while the program is in the background. */
#ifndef DUN_CMD_DUNLIN_TOP_TOP_TERMINAL_H
#define DUN_CMD_DUNLIN_TOP_TOP_TERMINAL_H

#include <stdbool.h>
#include <stdint.h>

/* From now on SIGINT and SIGTERM ask to leave, and with @keys so does q. With @screen, output goes
 * to the alternate screen. */
void top_terminal_open(bool screen, bool keys);
void top_terminal_close(void);

/* Waits for up to @ms. Returns true as soon as the user has asked to leave, and ever after. */
bool top_terminal_wait(uint32_t ms);

#endif
