// Keeps the voter table (voter_table.h) current while quorum probes run.
//
// The voters are the addresses of the live and suspect members, and of the members that this node
// marked failed without a majority. Those unconfirmed deaths count until twice
// gossip_to_the_dead_time (a minute) passes without a new one. A node in a minority therefore
// cannot shrink the cluster until it is the majority, while the survivors of a permanent loss
// become the cluster after that minute.
//
// Shard 0 requests a sample from every shard and merges the responses. An idle node does no work.
#pragma once

#include "core/detector/state.h"

namespace starling {

// Shard 0 only. Starts or continues a refresh if the table is old. With a single shard and a small
// member table, the refresh completes before the call returns.
void refresh_voters(DetectorState& detector, Instant now);
// Shard 0 only. Whether the table is recent enough for a probe that began at `began`.
bool voters_are_current(const DetectorState& detector, Instant began);
// Shard 0 only. Handles one shard's sample.
void merge_voters(DetectorState& detector, ShardId from, const detector_messages::Voters& voters);
// Shard 0 only. Records that a shard had an unconfirmed death at time `at`.
void extend_unconfirmed_period(DetectorState& detector, Instant at);

// Starts the scan of this shard's members, or repeats its response.
void sample_own_addresses(DetectorState& detector, Instant now,
                          const detector_messages::VotersRequest& request);
// Timer handler. Scans the next batch of rows, and responds after the last one.
void address_scan_due(DetectorState& detector, Instant now);

}  // namespace starling
