/* table.h - lays out a table so that no line is wider than the terminal. Pure.
 *
 * These steps are taken in order, until it fits:
 *
 *     1. Docker's layout: columns at least 10 wide, 3 spaces apart.
 *     2. Columns as wide as their content, 2 spaces apart.
 *     3. Columns without any content are left out.
 *     4. IDs are cut to 12 characters, which every command accepts.
 *     5. Headers are cut to the width of their cells, but not below their first word.
 *     6. The widest columns shrink, names last. Sentences are wrapped, other cells cut with "…".
 *        Before a cell gets narrower than 12, minor columns such as COMMAND are left out.
 *     7. No table: each row becomes a block with a line for each cell. */
#ifndef CLI_TERMINAL_TABLE_H
#define CLI_TERMINAL_TABLE_H

#include <stddef.h>

/* `text` has a line for each row, the headers first, with tabs between the cells. The result is the
 * caller's. */
char *table_fit(const char *text, size_t columns);

#endif
