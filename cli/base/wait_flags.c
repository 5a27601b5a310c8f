/* wait_flags.c - see wait_flags.h. */
#include "cli/base/wait_flags.h"

#include "cli/base/rerun.h"

const struct flag service_wait_flags[] = {
    {"detach", 'd', FLAG_SWITCH, NULL, "Do not wait until the service has converged", NULL},
    {"quiet", 'q', FLAG_SWITCH, NULL, "Do not print progress", NULL},
    {"timeout", 0, FLAG_TEXT, "duration", "Maximum time to wait (exit code 9)", NULL},
    {"format", 0, FLAG_TEXT, "string", "Format of the outcome: table, json or a Go TEMPLATE", NULL},
    {"json", 0, FLAG_SWITCH, NULL, "Print one JSON line for each event, then a summary", NULL},
    RERUN_FLAG,
    {0},
};
