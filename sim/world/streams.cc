#include "sim/world/streams.h"

#include <algorithm>
#include <cerrno>
#include <utility>

namespace starling::sim {

namespace {
constexpr std::size_t window_bytes = 64 * 1024;
constexpr std::size_t chunk_bytes_max = 1460;
constexpr Duration resend_after = std::chrono::milliseconds(200);
constexpr Duration connect_again_after = std::chrono::seconds(1);
constexpr Duration keepalive_interval = std::chrono::seconds(60);
constexpr std::uint8_t attempts_max = 7;  // doubling from 200 ms: about 25 s of silence

constexpr std::uint8_t other(std::uint8_t side) {
  return side == 0 ? 1 : 0;
}
}  // namespace

Streams::Streams(Links& links, Network& network, Random random, Report& report)
    : links_(links),
      network_(network),
      random_(random),
      report_(report),
      running_(links.nodes()),
      paused_(links.nodes()),
      held_(links.nodes()) {}

void Streams::schedule(Instant at, std::uint64_t connection, std::uint8_t side, ActionKind what,
                       int error_number, std::uint8_t attempts) {
  actions_.push_back({at, order_++, connection, side, what, attempts, error_number});
  std::push_heap(actions_.begin(), actions_.end(), [](const Action& a, const Action& b) {
    return a.at != b.at ? a.at > b.at : a.order > b.order;
  });
}

Instant Streams::transmit(Instant now, NodeId from, NodeId to, std::size_t bytes) {
  return network_.enqueue(now, from, to, bytes).value_or(now + resend_after) +
         links_.latency(from, to, random_);
}

void Streams::submit(Instant now, NodeId node, std::span<const StreamOp> ops) {
  for (const StreamOp& op : ops) {
    if (op.kind == StreamOp::Kind::connect) {
      connect(now, node, op);
      continue;
    }
    const auto found = by_id_.find({node, op.stream});
    if (found == by_id_.end()) continue;  // the stream ended before the operation was submitted
    const auto [number, side] = found->second;
    Side& self = connections_.at(number).sides[side];
    switch (op.kind) {
      case StreamOp::Kind::connect:
        break;
      case StreamOp::Kind::keep:  // the model does not limit how many streams stay open
        if (!std::exchange(self.kept, true)) {
          schedule(now + keepalive_interval, number, side, ActionKind::keepalive);
        }
        break;
      case StreamOp::Kind::write:
        CHECK(!self.writing);  // one write at a time per stream
        self.writing = true;
        self.rest = op.bytes;
        if (write_hook_) {
          write_hook_(node, connections_.at(number).sides[other(side)].node, op.bytes.size());
        }
        pump(now, number, side);
        break;
      case StreamOp::Kind::close:
        send_fin(now, number, side);
        release(self);
        erase_if_over(number);
        break;
    }
  }
}

void Streams::connect(Instant now, NodeId node, const StreamOp& op) {
  CHECK(!is_accepted(op.stream));
  CHECK(!by_id_.contains({node, op.stream}));  // an id must not be reused while it is live
  const std::uint64_t number = connections_made_++;
  Connection& connection = connections_[number];
  connection.sides[0] = {.node = node, .id = op.stream, .live = true};
  by_id_[{node, op.stream}] = {number, 0};
  const std::optional<NodeId> target = links_.current_node_at(op.to);
  const Instant arrival = transmit(now, node, target.value_or(node));
  if (!target) {
    schedule(arrival, number, 0, ActionKind::refused, EHOSTUNREACH);
    return;
  }
  connection.sides[1] = {.node = *target};
  schedule(arrival, number, 1, ActionKind::syn);
}

// Splits as much as the window allows into chunks of random size, which arrive in order.
void Streams::pump(Instant now, std::uint64_t number, std::uint8_t side) {
  Connection& connection = connections_.at(number);
  Side& self = connection.sides[side];
  const Side& peer = connection.sides[other(side)];
  while (!self.rest.empty() && self.flight_bytes < window_bytes) {
    const bool dribble = random_.chance(0.02);
    const std::size_t size =
        std::min<std::size_t>(self.rest.size(), random_.between(1, dribble ? 4 : chunk_bytes_max));
    Instant arrival = transmit(now, self.node, peer.node, size);
    if (random_.chance(conditions_.loss)) arrival += resend_after;
    arrival = std::max(arrival, self.last_arrival);
    if (conditions_.bytes_per_s != 0) {
      report_.add(Count::streams_slowed);
      arrival += Duration(std::chrono::seconds(1)) * static_cast<Duration::rep>(size) /
                 static_cast<Duration::rep>(conditions_.bytes_per_s);
    }
    self.last_arrival = arrival;
    self.flight.emplace_back(self.rest.begin(),
                             self.rest.begin() + static_cast<std::ptrdiff_t>(size));
    self.flight_bytes += size;
    self.rest = self.rest.subspan(size);
    schedule(arrival, number, other(side), ActionKind::chunk);
  }
  if (self.writing && self.rest.empty()) {
    self.writing = false;
    schedule(now, number, side, ActionKind::written);
  }
}

void Streams::send_fin(Instant now, std::uint64_t number, std::uint8_t side) {
  Connection& connection = connections_.at(number);
  Side& self = connection.sides[side];
  if (self.fin_sent) return;
  self.fin_sent = true;
  const Side& peer = connection.sides[other(side)];
  self.last_arrival = std::max(transmit(now, self.node, peer.node), self.last_arrival);
  schedule(self.last_arrival, number, other(side), ActionKind::fin);
}

void Streams::release(Side& side) {
  if (!side.live) return;
  side.live = false;
  side.writing = false;
  side.rest = {};
  by_id_.erase({side.node, side.id});
}

void Streams::erase_if_over(std::uint64_t number) {
  const auto found = connections_.find(number);
  if (found == connections_.end()) return;
  const auto& sides = found->second.sides;
  if (!sides[0].live && !sides[1].live) connections_.erase(found);
}

std::optional<StreamDelivery> Streams::pop_due(Instant now) {
  while (!actions_.empty() && actions_.front().at <= now) {
    std::pop_heap(actions_.begin(), actions_.end(), [](const Action& a, const Action& b) {
      return a.at != b.at ? a.at > b.at : a.order > b.order;
    });
    const Action action = actions_.back();
    actions_.pop_back();
    if (std::optional<StreamDelivery> delivery = apply(now, action)) return delivery;
  }
  return std::nullopt;
}

// Retransmits a segment that met a closed link, with exponential backoff. Returns false if no
// attempts are left.
bool Streams::retry(Instant now, Action action) {
  if (action.attempts >= attempts_max) return false;
  report_.add(Count::streams_stalled);
  const bool handshake = action.what == ActionKind::syn || action.what == ActionKind::connected;
  const Duration base = handshake ? connect_again_after : resend_after;
  schedule(now + base * (1 << action.attempts), action.connection, action.side, action.what,
           action.error_number, static_cast<std::uint8_t>(action.attempts + 1));
  return true;
}

// Returns true if the segment of `action` crosses its link. Otherwise the sender's kernel
// retransmits it or fails the stream.
bool Streams::arrives(Instant now, const Action& action, const Connection& connection) {
  const Side& receiver = connection.sides[action.side];
  const Side& sender = connection.sides[other(action.side)];
  const LinkAction link = links_.open(sender.node, receiver.node)
                              ? links_.action(sender.node, receiver.node, LinkProtocol::tcp)
                              : LinkAction::drop;
  if (link == LinkAction::pass) return true;
  if (link == LinkAction::drop && retry(now, action)) return false;
  if (link == LinkAction::reject) report_.add(Count::streams_rejected);
  const int error_number = link == LinkAction::drop         ? ETIMEDOUT
                           : action.what == ActionKind::syn ? ECONNREFUSED
                                                            : ECONNRESET;
  if (sender.live) {
    schedule(now, action.connection, other(action.side), ActionKind::broken, error_number);
  }
  return false;
}

std::optional<StreamDelivery> Streams::apply(Instant now, const Action& action) {
  const auto found = connections_.find(action.connection);
  if (found == connections_.end()) return std::nullopt;
  Connection& connection = found->second;
  Side& self = connection.sides[action.side];
  Side& peer = connection.sides[other(action.side)];
  if (paused_[index_of(self.node)] && action.what != ActionKind::syn) {
    held_[index_of(self.node)].push_back(action);
    return std::nullopt;
  }
  const bool from_outside =
      action.what != ActionKind::written && action.what != ActionKind::broken &&
      action.what != ActionKind::accepted && action.what != ActionKind::keepalive &&
      action.error_number != EHOSTUNREACH;
  if (from_outside && !arrives(now, action, connection)) return std::nullopt;
  const auto failed = [&](int error_number) -> std::optional<StreamDelivery> {
    if (!self.live) return std::nullopt;
    const StreamDelivery delivery{self.node,
                                  {.kind = StreamEvent::Kind::failed,
                                   .stream = self.id,
                                   .peer = links_.endpoint(peer.node),
                                   .bytes = {},
                                   .error_number = error_number}};
    release(self);
    erase_if_over(action.connection);
    return delivery;
  };
  const auto plain = [&](StreamEvent::Kind kind) {
    return StreamDelivery{self.node, {kind, self.id, links_.endpoint(peer.node), {}, 0}};
  };
  switch (action.what) {
    case ActionKind::syn:
      on_syn(now, action, connection);
      return std::nullopt;
    case ActionKind::accepted:
      if (!self.live) return std::nullopt;
      return plain(StreamEvent::Kind::accepted);
    case ActionKind::connected:
      if (!self.live) return std::nullopt;
      report_.add(Count::streams_opened);
      self.established = true;
      release_early_fin(now, action, connection);
      return plain(StreamEvent::Kind::connected);
    case ActionKind::refused:
      report_.add(Count::streams_refused);
      return failed(action.error_number);
    case ActionKind::reset:
    case ActionKind::broken:
      report_.add(Count::streams_reset);
      return failed(action.error_number);
    case ActionKind::keepalive:
      on_keepalive(now, action, connection);
      return std::nullopt;
    case ActionKind::chunk:
      return on_chunk(now, action, connection);
    case ActionKind::written: {
      if (!self.live) return std::nullopt;
      return plain(StreamEvent::Kind::written);
    }
    case ActionKind::fin: {
      if (!self.live) return std::nullopt;
      self.fin_early = !self.established || !peer.flight.empty();
      if (self.fin_early) return std::nullopt;
      const StreamDelivery delivery = plain(StreamEvent::Kind::closed);
      send_fin(now, action.connection, action.side);
      release(self);
      erase_if_over(action.connection);
      return delivery;
    }
  }
  return std::nullopt;
}

// The kernel accepts connections even for a paused process.
void Streams::on_syn(Instant now, const Action& action, Connection& connection) {
  Side& dialer = connection.sides[0];
  Side& acceptor = connection.sides[1];
  const Instant back = transmit(now, acceptor.node, dialer.node);
  if (!dialer.live) return;
  if (!running_[index_of(acceptor.node)]) {
    schedule(back, action.connection, 0, ActionKind::refused, ECONNREFUSED);
    return;
  }
  acceptor.id = StreamId{stream_accepted_bit | (accepted_made_++ & 0x7fff'ffffU)};
  acceptor.live = acceptor.established = true;
  acceptor.last_arrival = back;
  by_id_[{acceptor.node, acceptor.id}] = {action.connection, 1};
  schedule(now, action.connection, 1, ActionKind::accepted);
  schedule(back, action.connection, 0, ActionKind::connected);
}

std::optional<StreamDelivery> Streams::on_chunk(Instant now, const Action& action,
                                                Connection& connection) {
  Side& self = connection.sides[action.side];
  Side& sender = connection.sides[other(action.side)];
  CHECK(!sender.flight.empty());
  delivered_ = std::move(sender.flight.front());
  sender.flight.pop_front();
  sender.flight_bytes -= delivered_.size();
  if (!self.live) {
    // The receiver has closed the stream, so its kernel sends a reset.
    if (sender.live) {
      schedule(transmit(now, self.node, sender.node), action.connection, other(action.side),
               ActionKind::reset, ECONNRESET);
    }
    return std::nullopt;
  }
  if (sender.live) pump(now, action.connection, other(action.side));
  release_early_fin(now, action, connection);
  return StreamDelivery{
      self.node,
      {StreamEvent::Kind::readable, self.id, links_.endpoint(sender.node), delivered_, 0}};
}

// A keepalive probe is answered with a reset by a REJECT rule, or by a peer that no longer has the
// connection. The model never times out an idle connection.
void Streams::on_keepalive(Instant now, const Action& action, const Connection& connection) {
  const Side& self = connection.sides[action.side];
  const Side& peer = connection.sides[other(action.side)];
  if (!self.live) return;
  schedule(now + keepalive_interval, action.connection, action.side, ActionKind::keepalive);
  if (!links_.open(self.node, peer.node)) return;
  const LinkAction link = links_.action(self.node, peer.node, LinkProtocol::tcp);
  if (link == LinkAction::reject) {
    schedule(now, action.connection, action.side, ActionKind::broken, ECONNRESET);
  } else if (link == LinkAction::pass && !peer.live) {
    schedule(transmit(now, peer.node, self.node), action.connection, action.side, ActionKind::reset,
             ECONNRESET);
  }
}

// Delivers a FIN again once the segments before it have arrived.
void Streams::release_early_fin(Instant now, const Action& action, Connection& connection) {
  if (!connection.sides[other(action.side)].flight.empty()) return;
  if (std::exchange(connection.sides[action.side].fin_early, false)) {
    schedule(now, action.connection, action.side, ActionKind::fin);
  }
}

// A running process reads at once, so only a paused one has unread data or an unaccepted stream.
bool Streams::has_unread(std::uint64_t number, std::uint8_t side, NodeId node) const {
  return std::ranges::any_of(held_[index_of(node)], [&](const Action& held) {
    return held.connection == number && held.side == side &&
           (held.what == ActionKind::chunk || held.what == ActionKind::accepted);
  });
}

std::vector<Streams::SideId> Streams::live_sides(NodeId node) const {
  std::vector<SideId> sides;
  for (auto each = by_id_.lower_bound({node, StreamId{}});
       each != by_id_.end() && each->first.node == node; ++each) {
    sides.push_back(each->second);
  }
  std::ranges::sort(sides);
  return sides;
}

std::optional<NodeId> Streams::kept_peer(NodeId node) const {
  for (const auto& [number, side] : live_sides(node)) {
    const auto& sides = connections_.at(number).sides;
    if (side == 0 && sides[0].kept) return sides[1].node;
  }
  return std::nullopt;
}

void Streams::set_running(Instant now, NodeId node, bool running) {
  running_[index_of(node)] = running;
  if (running) return;
  paused_[index_of(node)] = false;
  for (const auto& [number, side] : live_sides(node)) {
    Connection& connection = connections_.at(number);
    Side& self = connection.sides[side];
    const Side& peer = connection.sides[other(side)];
    // A powered-off machine sends nothing. Its peers rely on their own deadlines.
    if (peer.live && !links_.dark(node)) {
      if (has_unread(number, side, node)) {
        schedule(transmit(now, self.node, peer.node), number, other(side), ActionKind::reset,
                 ECONNRESET);
      } else {
        send_fin(now, number, side);
      }
    }
    release(self);
    erase_if_over(number);
  }
  held_[index_of(node)].clear();
}

void Streams::set_paused(Instant now, NodeId node, bool paused) {
  paused_[index_of(node)] = paused;
  if (paused) return;
  std::vector<Action> held = std::move(held_[index_of(node)]);
  held_[index_of(node)].clear();
  for (const Action& each : held) {
    schedule(now, each.connection, each.side, each.what, each.error_number, each.attempts);
  }
}

void Streams::on_partition(Instant now) {
  for (auto& [number, connection] : connections_) {
    const bool reset = random_.chance(0.5);
    const auto& sides = connection.sides;
    if (!reset || !sides[0].live || !sides[1].live) continue;
    if (!links_.partitioned(sides[0].node, sides[1].node)) continue;
    schedule(now, number, 0, ActionKind::broken, ECONNRESET);
    schedule(now, number, 1, ActionKind::broken, ECONNRESET);
  }
}

}  // namespace starling::sim
