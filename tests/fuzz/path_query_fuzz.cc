// Fuzzes the direct messages that every member answers.
#include "node/incidents/path_gossip.h"
#include "node/member/direct/path_responder.h"
#include "node/member/direct/peer_standing.h"
#include "tests/fuzz/round_trip.h"

namespace starling::member {
namespace {

void check_path_messages(Bytes input) {
  check_round_trips<PathRequestMessage, PathReportMessage, StandingRequest, Standing,
                    incidents::SharedPaths>(input);
}

}  // namespace
}  // namespace starling::member

FUZZ_TARGET(path_query, starling::member::check_path_messages)
