/* options_manual.c - swarmd(8), from the table of options: see options_manual() in options.h. */
#include "agent/options/options_reload.h"
#include "agent/options/options_table.h"
#include "common/mem.h"
#include "common/text/roff.h"

static bool is_ignored(const struct option_line *l)
{
    return l->kind == DEAD_TEXT || l->kind == DEAD_FLAG;
}

static const char *json_kind(const struct option_line *l)
{
    if (l->at == AT(log_opts) || l->at == AT(ulimit_texts))
        return "object";
    switch (l->kind) {
    case LIST:
        return "list";
    case NUMBER:
        return "number";
    case FLAG:
    case NEGATED_FLAG:
        return "boolean";
    default:
        return "string";
    }
}

static void add_flags(struct buf *out)
{
    roff_section(out, "OPTIONS");
    for (size_t i = 0; i < option_line_count; i++) {
        const struct option_line *l = &option_lines[i];
        if (l->help == NULL)
            continue;
        CLEANUP(freep)
        char *term = l->letter != 0 ? xasprintf("-%c, --%s", l->letter, l->flag)
                                    : xasprintf("--%s", l->flag);
        roff_item(out, term, l->kind == FLAG || l->kind == NEGATED_FLAG ? NULL : "value", l->help);
    }
}

static void add_keys(struct buf *out)
{
    struct buf ignored = {0};
    roff_section(out, "DAEMON.JSON");
    roff_paragraph(out, OPTIONS_DEFAULT_CONFIG
                   " holds one JSON object, with the keys of dockerd's file. An unknown key is an "
                   "error, and so is a setting that is given both as a flag and in the file.");
    buf_adds(&ignored, "These keys of dockerd have no effect. They cause a warning, or an error if "
                       "ignoring the value would be unsafe:");
    const char *separator = " ";
    for (size_t i = 0; i < option_line_count; i++) {
        const struct option_line *l = &option_lines[i];
        if (l->key != NULL && is_ignored(l)) {
            buf_addf(&ignored, "%s%s", separator, l->key);
            separator = ", ";
        } else if (l->key != NULL) {
            CLEANUP(freep)
            char *text = xasprintf("The same as --%s.%s", l->flag,
                                   options_is_reloadable(l->key) ? " A reload applies it." : "");
            roff_item(out, l->key, json_kind(l), text);
        }
    }
    buf_adds(&ignored, ".");
    roff_paragraph(out, buf_str(&ignored));
    buf_done(&ignored);
}

void options_manual(FILE *to)
{
    struct buf out = {0};
    roff_begin(&out, "swarmd", 8, "the daemon of a Swarm node");
    roff_section(&out, "SYNOPSIS");
    roff_synopsis(&out, "swarmd", "[OPTIONS]");
    roff_section(&out, "DESCRIPTION");
    roff_paragraph(&out, "swarmd runs the containers of one host and serves the Docker Engine API. "
                         "It runs as root, usually as swarmd.service. Containers and the manager "
                         "process keep running while it restarts.");
    roff_paragraph(&out, "It starts swarm-manager, swarm-image, swarm-probe and swarm-shim from "
                         "its own directory. Do not run these by hand.");
    add_flags(&out);
    add_keys(&out);
    roff_section(&out, "SIGNALS");
    roff_item(&out, "SIGHUP", NULL,
              "Reload daemon.json. A file with an error changes nothing. Changed keys that need a "
              "restart are logged as a warning.");
    roff_item(&out, "SIGTERM, SIGINT", NULL, "Stop. A second signal ends swarmd at once.");
    roff_section(&out, "EXIT STATUS");
    roff_item(&out, "0", NULL, "It was stopped.");
    roff_item(&out, "1", NULL, "It could not start.");
    roff_item(&out, "2", NULL, "A flag or daemon.json is invalid.");
    roff_section(&out, "FILES");
    roff_item(&out, OPTIONS_DEFAULT_CONFIG, NULL, "The configuration; optional.");
    roff_item(&out, OPTIONS_DEFAULT_SOCKET, NULL, "The API, for root and the group swarm.");
    roff_item(&out, "/var/lib/swarm", NULL, "Images, volumes, containers and the swarm's state.");
    roff_section(&out, "SEE ALSO");
    roff_paragraph(&out, "swarm(1), and the guides in share/doc/swarmd below the installation's "
                         "prefix, such as /usr or /opt/swarm");
    (void)fputs(buf_str(&out), to); /* the caller checks the stream */
    buf_done(&out);
}
