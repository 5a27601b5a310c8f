/* inventory.h - the packages of an image, from the CycloneDX document that syft writes.
 *
 * Advisories name a distribution's package by its source package and release, which a package URL
 * alone does not tell osv-scanner. So each package gets OSV's ecosystem, name and version here. */
#ifndef AGENT_SWARM_IMAGE_SCAN_INVENTORY_H
#define AGENT_SWARM_IMAGE_SCAN_INVENTORY_H

#include "agent/swarm-image/scan/scanner.h"

/* Sets `os` and `packages`. `arg` is not used. */
scanner_reader inventory_read_cyclonedx;

#endif
