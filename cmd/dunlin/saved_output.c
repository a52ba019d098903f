/* cmd/dunlin/saved_output.c: see the header. */
#include "cmd/dunlin/saved_output.h"

#include "cmd/args.h"
#include "transport/disk/durable.h"
#include "transport/disk/remedy.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int saved_output_sync(void)
{
    (void)fflush(stdout); /* args_main() reports a failed write */
    if (durable_sync(STDOUT_FILENO) == 0) return EXIT_FINE;
    return args_fail(EXIT_SYSTEM, "the output could not be synced to its disk: %s; %s",
                     strerror(errno), remedy_of(errno));
}
