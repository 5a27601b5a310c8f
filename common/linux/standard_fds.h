/* standard_fds.h - descriptors 0, 1 and 2 are never a socket or a file of ours.
 *
 * A program that is started with one of them closed would get that number for its next connection,
 * and print into it: a container's output would be sent to the API. */
#ifndef COMMON_STANDARD_FDS_H
#define COMMON_STANDARD_FDS_H

/* First in main(). What was closed reads as empty, and writing to it fails as before. Ends the
 * program if there is no /dev/null to take its place. */
void standard_fds_hold(void);

#endif
