// Helpers for an application's own DPDK loop: conversions between mbufs and packets, Ethernet, IP
// and UDP headers, ARP and neighbor discovery. Compile with the flags of `pkg-config libdpdk`.
#pragma once

#include "core/base/endpoint.h"
#include "io/dpdk/mbuf_burst.h"
#include "io/dpdk/neighbours.h"
