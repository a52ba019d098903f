/* transport/health/clients.c: see the header. */
#include "transport/health/clients.h"

unsigned clients_evidence(struct clients_facts f)
{
    unsigned found = 0;
    if (f.edge_required) return 0;
    if (f.at_voters > 0) found |= CLIENTS_SOME;
    if (f.at_voters > 0 && 9 * f.at_voters >= f.at_edges) found |= CLIENTS_TENTH;
    if (f.candidates) found |= CLIENTS_CANDIDATES;
    if (f.no_edges) found |= CLIENTS_NO_EDGES;
    return found;
}
