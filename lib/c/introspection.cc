// The functions of lib/include/starling/requests.h that read the node's own state.
#include <bit>
#include <set>

#include "core/api/explanation.h"
#include "core/serf/coordinate.h"
#include "lib/c/node.h"
#include "node/member/base/address_text.h"
#include "wire/ping_payload.h"

using namespace starling;
using namespace starling::capi;
using namespace std::chrono_literals;

namespace {

Pairs explain(const Explanation& known, MemberList& members) {
  Pairs pairs;
  const auto add = [&](const char* key, std::string_view value) { pairs.emplace_back(key, value); };
  add("status", to_text(known.status));
  constexpr std::array states{"alive", "suspect", "dead", "left"};
  add("state", states[std::to_underlying(known.state)]);
  add("state_age_ms", std::to_string((known.now - known.state_changed) / 1ms));
  add("incarnation", std::to_string(to_number(known.incarnation)));
  if (known.suspicion) {
    std::string names;
    for (const NameHash accuser : std::span(known.accusers).first(1 + known.confirmations)) {
      names += (names.empty() ? "" : ",") + std::string(members.name_of(to_number(accuser)));
    }
    add("accusers", names);
  }
  if (known.observed) {
    add("path", to_text(known.path));
    add("detect_ms", std::to_string(known.detect_in_effect / 1ms));
    add("rtt_us", std::to_string(known.round_trip / 1us));
  }
  if (known.voters > 0) add("voters_responded", std::to_string(known.voters_responded));
  return pairs;
}

using OnCoordinate = std::function<void(const Decoded<Coordinate>&)>;
void request_coordinate(Node* node, std::string_view name, OnCoordinate done) {
  node->member().commands().send(
      commands::Coordinate{.name = name},
      [done = std::move(done)](const auto& answer) { done(decode_ping_payload(answer.payload)); });
}

// Completes the request, with an RTT from network coordinates if both are known.
void complete_with_estimate(Node* node, starling_request id, const std::string& name, Pairs pairs) {
  request_coordinate(node, name, [=](const Decoded<Coordinate>& peer) {
    request_coordinate(node, node->member().name(), [=](const Decoded<Coordinate>& own) {
      OwnedEvent event{.pairs = pairs};
      if (peer && own)
        event.pairs.emplace_back("rtt_us", std::to_string(distance(*own, *peer) / 1us));
      node->requests.complete(id, std::move(event));
    });
  });
}

starling_request request_stats(starling_node* node, OwnedEvent (*convert)(Node&, const Stats&)) {
  return request(node, [&](starling_request id) {
    node->member().commands().request_stats([=](const Stats* stats) {
      if (stats != nullptr) return node->requests.complete(id, convert(*node, *stats));
      node->requests.complete(id,
                              Error(ErrorCode::busy, "too many requests for counters or state"));
    });
    return STARLING_OK;
  });
}

OwnedEvent counters_event(Node& node, const Stats& stats) {
  const auto values = std::bit_cast<std::array<std::uint64_t, counter_count>>(stats.counters);
  OwnedEvent event{.pairs = node.transport_counters()};
  const auto add = [&](std::string_view name, std::uint64_t value) {
    event.pairs.emplace_back(name, std::to_string(value));
  };
  for (std::size_t i = 0; i < counter_count; ++i) add(counter_texts[i].name, values[i]);
  add("broadcasts_dropped", stats.broadcasts_dropped);
  add("direct_messages_dropped", node.member().commands().best_effort_dropped());
  add("commands_denied", node.member().context().gate.denied());
  add("event_queue_dropped", node.pending.dropped());
  add("storage_errors", node.inner().storage_errors());
  if (node.kv) node.kv->add_counters(event.pairs);
  return event;
}

OwnedEvent state_event(Node& node, const Stats& stats) {
  const auto seen = [](std::uint64_t clock) { return clock > 0 ? clock - 1 : 0; };
  SavedState state{.incarnation = node::incarnation_bound_above(stats.incarnation),
                   .member_time = seen(stats.member_time),
                   .event_time = seen(stats.event_time),
                   .query_time = seen(stats.query_time),
                   .keyring = node.member().keys().keyring()};
  if (node.cell && !node.settings().cell_serf) state.cell = node.cell->name();
  std::set<std::string_view> taken{node.member().name()};
  const auto add_peer = [&](const member::MemberView& peer) {
    if (peer.endpoint.address.empty() || !taken.insert(peer.name).second) return false;
    state.peers.push_back(peer.endpoint);
    return true;
  };
  // Failed members count too, because this member may be the one cut off.
  using enum MemberStatus;
  for (bool found = true; found && state.peers.size() < SavedState::peers_max;) {
    found = node.members().mirror().any_of(
        {.statuses = {none, alive, leaving, failed}, .start = node.random()}, add_peer);
  }
  if (state.peers.empty()) {
    for (const node::SnapshotNode& peer : node.settings().earlier.nodes) {
      const auto endpoint = member::numeric_endpoint(peer.address);
      if (endpoint && state.peers.size() < SavedState::peers_max) state.peers.push_back(*endpoint);
    }
  }
  if (node.inner().has_left()) node.inner().end_delivery();
  node::Checkpoints& checkpoints = *node.inner().checkpoints();
  checkpoints.advance();
  state.cursors = checkpoints.cursors();
  return {.payload = encode_state(state)};
}

}  // namespace

starling_request starling_explain(starling_node* node, const char* name) {
  if (name == nullptr) return fail_null();
  return request(node, [&](starling_request id) {
    const auto done = [node, id, subject = std::string(name)](const events::Done& answer) {
      if (answer.result != CommandResult::ok) return node->requests.complete(id, answer);
      const auto known = decode_explanation(answer.payload);
      // The engine may still have the row of a member that has moved to another cell.
      if (const auto row = node->members().listed().find(subject);
          row && node->cell && node->cell->is_remote(subject)) {
        Pairs pairs;
        pairs.emplace_back("status", to_text(row->status));
        return node->requests.complete(id, OwnedEvent{.pairs = std::move(pairs)});
      }
      if (!known || !known->known) {
        return node->requests.complete(id,
                                       Error(ErrorCode::not_found, "no such member: " + subject));
      }
      Pairs pairs = explain(*known, node->members());
      if (!known->observed) return complete_with_estimate(node, id, subject, std::move(pairs));
      node->requests.complete(id, OwnedEvent{.pairs = std::move(pairs)});
    };
    node->member().commands().send(commands::Explain{.name = name}, done);
    return STARLING_OK;
  });
}

starling_request starling_incidents(starling_node* node) {
  return request(node, [&](starling_request id) {
    node->inner().report_incidents([node, id](const incidents::Report& report) {
      node->requests.complete(id, OwnedEvent{.fields = {.count = report.open.size()},
                                             .payload = incidents::json_of(report)});
    });
    return STARLING_OK;
  });
}

int starling_ready(starling_node* node) {
  return call_node(node, [&]() -> int {
    if (const int code = node->admit()) return code;
    const std::string reason = node->inner().status().not_ready;
    return reason.empty() ? STARLING_OK : fail(STARLING_ENOTREADY, reason);
  });
}

starling_request starling_counters(starling_node* node) {
  return request_stats(node, counters_event);
}

starling_request starling_save_state(starling_node* node) {
  return request_stats(node, state_event);
}
