/* audit_line.c - see audit_line.h. */
#include "proto/audit_line.h"

#include "common/clock.h"

const char *audit_line_text(const json_t *line, const char *key)
{
    const char *text = json_string_value(json_object_get(line, key));
    return text != NULL ? text : "";
}

bool audit_line_matches(const json_t *line, const struct audit_query *q)
{
    const struct filters *f = &q->filters;
    int64_t at_ns = 0;
    return time_parse_rfc3339(audit_line_text(line, "Time"), &at_ns) && at_ns >= q->since_ns &&
           at_ns <= q->until_ns && filters_match(f, "who", audit_line_text(line, "Who")) &&
           filters_match(f, "role", audit_line_text(line, "Role")) &&
           filters_match(f, "result", audit_line_text(line, "Result")) &&
           filters_match(f, "stack", audit_line_text(line, "Stack")) &&
           filters_match(f, "chain", audit_line_text(line, "Chain")) &&
           filters_match_prefix(f, "from", audit_line_text(line, "From")) &&
           filters_match_prefix(f, "action", audit_line_text(line, "Action")) &&
           (filters_match_prefix(f, "object", audit_line_text(line, "Object")) ||
            filters_match_prefix(f, "object", audit_line_text(line, "ID"))) &&
           (filters_match(f, "node", audit_line_text(line, "Host")) ||
            filters_match(f, "node", audit_line_text(line, "Node")));
}
