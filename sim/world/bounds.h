// Time bounds that the checkers enforce, derived from the options and the number of nodes.
//
// See protocol/memberlist sections 11 to 15 and protocol/serf section 8. All functions are pure.
#pragma once

#include "core/api/options.h"
#include "core/base/time.h"

namespace starling::sim {

// Minimum suspicion timeout in a cluster of any size. It uses memberlist's smallest node scale, 1,
// which applies to clusters of up to ten nodes.
Duration suspicion_min(const SwimOptions& swim);
// Maximum suspicion timeout: no confirmations arrive, and the node list has `nodes` entries.
Duration suspicion_max(const SwimOptions& swim, std::size_t nodes);

// Maximum delay between the suspicion timeout and the declaration of death. A node that only
// received the suspicion by gossip first waits for another node's dead message. The bound also
// allows for two inconclusive quorum probes.
Duration declaration_delay_max(const SwimOptions& swim);

// Time until gossip has reached all nodes or stopped. Each node sends an update at most
// retransmit_mult * ceil(log10(n + 1)) times, to gossip_nodes peers per tick. An epidemic with
// fan-out f needs about log_{f+1}(n) + ln(n)/f ticks. The bound is twice their sum, without loss.
Duration dissemination(const SwimOptions& swim, std::size_t nodes);

// Interval between two push/pulls of one node, scaled by the cluster size.
Duration push_pull_interval(const SwimOptions& swim, std::size_t nodes);

// Time from a crash until every running node reports it, without other faults. The sum of:
//  - One probe cycle. Each node probes every other once in n - 1 intervals, so the first probe
//    comes within one cycle, on average within two intervals. The health score may stretch that
//    interval.
//  - The maximum suspicion timeout, and dissemination of the dead message.
//  - For nodes that gossip missed, a push/pull, which starts a second suspicion.
Duration detection(const SwimOptions& swim, std::size_t nodes);

// Time until an update has reached every node. Gossip reaches nearly all nodes, and each push/pull
// of an uninformed node almost certainly reaches an informed one. Allows for four push/pulls.
Duration delivery(const SwimOptions& swim, std::size_t nodes);

// Maximum time for which peers show a member as leaving if it sent a leave intent but then stayed
// or rejoined: twice the longest duration of a leave, plus one reap interval.
Duration stale_leaving_max(const SerfOptions& serf);

// Time until a member that restarted at another address is accepted. Each node must detect the
// failure of the old address (see detection()), stop gossiping to it, complete a probe cycle, which
// drops dead nodes, and receive the member's alive message again.
Duration moved(const SwimOptions& swim, std::size_t nodes);

// Time from the end of the last fault until all member tables agree:
//  1. Old streams and joins reach their deadlines. Joins are retried every second.
//  2. Probes stretched by the health score end, and running suspicions expire.
//  3. Only Serf's reconnect finds members that were reaped on both sides. With f failed and a alive
//     members, each of the a nodes tries with probability min(1, f/a). A round fails with
//     probability at most about 1/e, so 14 rounds all fail with less than 1e-6.
//  4. A remaining false death becomes a suspicion at the next push/pull and is refuted. The
//     refutation spreads in ceil(log2 n) + 4 push/pull rounds, each followed by one dissemination.
//  5. Stale leave intents expire; see stale_leaving_max().
Duration convergence(const SwimOptions& swim, const SerfOptions& serf, std::size_t nodes);

}  // namespace starling::sim
