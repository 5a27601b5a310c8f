/* output_file.h - makes what a command has written survive a power cut. */
#ifndef CLI_OUTPUT_FILE_H
#define CLI_OUTPUT_FILE_H

#include "common/err.h"

/* Syncs the file and its directory, also if the shell has opened it. Does nothing for a pipe. */
int output_file_sync(int fd, struct err *e);

#endif
