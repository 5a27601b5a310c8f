/* files.h - the files of the web console, which web/build.mjs embeds. */
#ifndef COMMON_CONSOLE_FILES_H
#define COMMON_CONSOLE_FILES_H

#include <stddef.h>

struct console_file {
    const char *path; /* "/", "/console/main.js"; NULL ends the table */
    const char *content_type;
    const char *etag; /* with its quotes */
    const unsigned char *gzip;
    size_t gzip_len;
};

extern const struct console_file console_files[];

#endif
