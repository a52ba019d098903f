/* cmd/dunlind/config/config_resources.c: the number of workers and the memory budget; see the header. */
#include "cmd/dunlind/config/config_resources.h"

#include "base/quantity.h"
#include "cmd/dunlind/config/config_kafka.h"

#include <inttypes.h>
#include <sched.h>
#include <unistd.h>

/* The memory of a peer under full load, as docs/reference/limits.md gives it. */
enum { PROCESS_MIB = 32, WORKER_MIB = 64 };

static uint64_t affinity_cpus(void)
{
    cpu_set_t mask[8]; /* the kernel refuses a mask that is too small for all its processors */
    long cpus = sched_getaffinity(0, sizeof mask, mask) == 0 ? CPU_COUNT_S(sizeof mask, mask)
                                                             : sysconf(_SC_NPROCESSORS_ONLN);
    return cpus < 1 ? 1 : (uint64_t)cpus;
}

struct dun_cgroup_limits resources_available(void)
{
    struct dun_cgroup_limits limits = dun_cgroup_limits("", 0);
    uint64_t cpus = affinity_cpus();
    if (cpus < limits.cpus) limits.cpus = cpus;
    return limits;
}

uint32_t resources_workers(const struct config *c, struct dun_cgroup_limits available)
{
    if (c->workers != 0) return (uint32_t)c->workers;
    return available.cpus > CONFIG_WORKERS_MAX ? CONFIG_WORKERS_MAX : (uint32_t)available.cpus;
}

static void name_budget(struct dun_buf *out, const char *separator, const char *key, uint64_t bytes)
{
    char size[CONFIG_NUMBER_MAX];
    dun_size_text(bytes, size);
    dun_buf_printf(out, "%s%s (%s)", separator, key, size);
}

bool resources_memory_short(const struct config *c, struct dun_cgroup_limits available,
                            struct dun_buf *out)
{
    struct kafka_options options;
    bool channels = config_kafka(c, &options), kafka = channels || c->mqtt.routes.count > 0;
    uint64_t workers = resources_workers(c, available);
    bool by_cache = c->edge_cache_memory > c->max_memory;
    uint64_t messages = by_cache ? c->edge_cache_memory : c->max_memory;
    /* The allocator needs room around stored messages. */
    uint64_t need = ((PROCESS_MIB + WORKER_MIB * workers) << 20) + messages * 5 / 4 +
                    (channels ? c->kafka.history_memory * 3 / 2 : 0) +
                    (kafka ? c->kafka.max_memory : 0);
    if (need <= available.memory_bytes) return false;
    dun_buf_printf(out,
                   "why=\"under full load this peer takes up to %" PRIu64
                   " MiB, but its cgroup allows %" PRIu64 " MiB, and beyond that the kernel stalls "
                   "or kills it\" remedy=\"raise the limit, or lower",
                   need >> 20, available.memory_bytes >> 20);
    name_budget(out, " ", by_cache ? "edge.cache_memory" : "store.max_memory", messages);
    if (channels) name_budget(out, ", ", "kafka.history_memory", c->kafka.history_memory);
    if (kafka) name_budget(out, ", ", "kafka.max_memory", c->kafka.max_memory);
    if (workers > 1) dun_buf_printf(out, ", workers (%" PRIu64 ")", workers);
    dun_buf_byte(out, '"');
    return true;
}
