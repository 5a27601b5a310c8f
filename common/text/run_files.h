/* run_files.h - files by which a program says that it runs, known by their paths. Pure. */
#ifndef COMMON_TEXT_RUN_FILES_H
#define COMMON_TEXT_RUN_FILES_H

#include <stdbool.h>

#define RUN_FILE_BYTES_MAX 256 /* a larger file, such as Gemfile.lock, is something else */

bool path_names_pid(const char *path);
bool path_names_lock(const char *path);

#endif
