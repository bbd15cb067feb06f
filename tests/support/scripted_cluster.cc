#include "tests/support/scripted_cluster.h"

#include <algorithm>
#include <cerrno>

#include "core/state/sequence.h"
#include "wire/tags.h"

namespace starling::test {

namespace {

int scripted_host_at(Bytes address) {
  const Bytes last = address.last(2);
  return std::to_integer<int>(last[0]) * 256 + std::to_integer<int>(last[1]);
}

}  // namespace

bool SentMessage::is_quorum_ping() const {
  return type == MessageType::ping && (to_number(sequence) & quorum_sequence_bit) != 0;
}

bool SentMessage::is_heartbeat() const {
  return type == MessageType::ping && brief && !is_quorum_ping();
}

EngineOptions scripted_options() {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.push_pull_interval = Duration::zero();
  options.serf.reconnect_interval = Duration::zero();
  options.capacity.members_max = 1'024;
  options.capacity.streams_max = CapacityOptions{}.streams_max;
  return options;
}

ByteVector detect_meta(std::string_view detect) {
  if (detect.empty()) return {};
  std::array<std::byte, 64> buffer;
  Writer out(buffer);
  const Tag tag{detect_tag, detect};
  encode_meta({&tag, 1}, out);
  return to_vector(out.written());
}

ScriptedCluster::ScriptedCluster(const ScriptedSetup& setup) : setup_(setup) {
  if (setup.shards == 1) {
    lone_ = std::make_unique<LoneNode>(setup.options);
  } else {
    sharded_ = std::make_unique<ShardedNode>(setup.options, setup.shards);
  }
  for (int peer = 0; peer < setup.peers; ++peer) refute(peer, 1);
  run(setup.warm_up);
  sent.clear();
  datagrams.clear();
}

Endpoint ScriptedCluster::endpoint(int host) {
  return {IpAddress::v4(127, 1, static_cast<std::uint8_t>(host / 256),
                        static_cast<std::uint8_t>(host % 256)),
          7946};
}

Instant ScriptedCluster::now() const {
  return with_node([](auto& node) { return node.now(); });
}

Stats ScriptedCluster::stats() {
  return with_node([](auto& node) { return node.stats(); });
}

void ScriptedCluster::command(const Command& command) {
  with_node([&](auto& node) { node.command(command); });
}

Explanation ScriptedCluster::explain(std::string_view member) {
  command({.request_id = 78, .what = commands::Explain{.name = member}});
  respond();
  const auto done = std::find_if(events_.rbegin(), events_.rend(), [](const RecordedEvent& each) {
    return each.event.is<events::Done>();
  });
  CHECK(done != events_.rend());
  return decode_explanation(done->event.payload()).value();
}

void ScriptedCluster::announce(const ScriptedMember& member) {
  const Peer peer{.name = member.name, .address = endpoint(member.host).address};
  const ByteVector meta = detect_meta(member.detect);
  Alive alive = peer.alive(member.incarnation, meta);
  alive.abilities = member.abilities;
  deliver(alive, member.host);
}

void ScriptedCluster::refute(int peer, std::uint32_t incarnation) {
  const bool special = peer == 0 && !setup_.first_detect.empty();
  announce({.name = name(peer),
            .host = peer,
            .detect = special ? setup_.first_detect : setup_.detect,
            .abilities = setup_.abilities,
            .incarnation = incarnation});
}

void ScriptedCluster::receive(Bytes datagram, int from) {
  if (lone_) return lone_->receive(datagram, endpoint(from));
  // The kernel picks a shard's socket by the source address.
  sharded_->receive(static_cast<std::size_t>(from) % setup_.shards, datagram, endpoint(from));
}

void ScriptedCluster::stream_event(const StreamEvent& event) {
  with_node([&](auto& node) { node.stream_event(event); });
}

void ScriptedCluster::run(Duration duration) {
  run_until([] { return false; }, duration);
}

bool ScriptedCluster::run_until(const std::function<bool()>& done, Duration limit) {
  respond();
  for (const Instant end = now() + limit; !done(); respond()) {
    if (now() >= end) return false;
    with_node([&](auto& node) { node.advance(std::min(step, end - now())); });
  }
  return true;
}

bool ScriptedCluster::run_until_failed(const std::string& member, Duration limit) {
  return run_until([&] { return failed.contains(member); }, limit);
}

bool ScriptedCluster::run_until_quorum_probe(Duration limit) {
  std::size_t next = sent.size();
  return run_until(
      [&] {
        while (next < sent.size() && !sent[next].is_quorum_ping()) ++next;
        return next < sent.size();
      },
      limit);
}

void ScriptedCluster::silence(int number) {
  host(number).running = false;
  host(number).tcp = ScriptedHost::Tcp::ignore;
}

void ScriptedCluster::silence(int first, int end) {
  for (int number = first; number < end; ++number) silence(number);
}

void ScriptedCluster::restore(int number) {
  host(number) = {.round_trip = host(number).round_trip};
  for (const SequenceNumber sequence : buffered_[number])
    pending_.emplace(now(), PendingAck{sequence, number});
  buffered_.erase(number);
}

void ScriptedCluster::pause(int number) {
  silence(number);
  buffered_[number];
}

void ScriptedCluster::cut_direct_path(int number) {
  host(number).direct = false;
  host(number).tcp = ScriptedHost::Tcp::ignore;
}

void ScriptedCluster::kill(int number) {
  host(number) = {.running = false, .tcp = ScriptedHost::Tcp::refuse};
  end_connections(number);
}

void ScriptedCluster::reject(int number) {
  host(number) = {.running = false, .tcp = ScriptedHost::Tcp::refuse};
  end_connections(number, ECONNRESET);
}

void ScriptedCluster::end_connections(int number, int error_number) {
  for (const auto& [stream, connection] : std::map(connections_)) {
    if (connection.host != number) continue;
    connections_.erase(stream);
    stream_event({.kind = error_number == 0 ? StreamEvent::Kind::closed : StreamEvent::Kind::failed,
                  .stream = stream,
                  .error_number = error_number});
  }
}

void ScriptedCluster::respond() {
  while (true) {
    while (take_output()) continue;
    if (pending_.empty() || pending_.begin()->first > now()) return;
    const PendingAck ack = pending_.extract(pending_.begin()).mapped();
    deliver(Ack{.sequence = ack.sequence, .payload = {}}, ack.from);
  }
}

// Returns true if a stream event may have caused further output.
bool ScriptedCluster::take_output() {
  for (const SentPacket& packet : with_node([](auto& node) { return node.take_packets(); })) {
    const int to = scripted_host_at(packet.to.address.bytes());
    ++datagrams[to];
    const std::size_t first = sent.size();
    for (const ByteVector& message : packet.messages) take_message(to, message);
    for (SentMessage& message : std::span(sent).subspan(first))
      message.ungrouped = packet.ungrouped;
  }
  for (const CapturedEvent& event : with_node([](auto& node) { return node.take_events(); })) {
    if (event.is(MemberEventKind::failed)) failed.emplace(event.name(), now());
    events_.push_back({now(), event});
  }
  const std::vector<StreamOp> ops = with_node([](auto& node) { return node.take_stream_ops(); });
  for (const StreamOp& op : ops) take_stream_op(op);
  return !ops.empty();
}

void ScriptedCluster::take_message(int to, const ByteVector& message) {
  Scratch scratch;
  SentMessage record{.at = now(), .host = to, .type = static_cast<MessageType>(message.front())};
  const auto copy_update = [&](const auto& update) {
    record.node = update.node;
    record.incarnation = to_number(update.incarnation);
    if constexpr (requires { update.from; }) record.from = update.from;
  };
  if (record.type == MessageType::ping) {
    const Ping ping = decode_ping(body_of(message), scratch).value();
    record.node = ping.node;
    record.sequence = ping.sequence;
    record.brief = ping.digest_summary.size() == digest_summary_brief.size();
    take_ping(to, ping);
  } else if (record.type == MessageType::indirect_ping) {
    const IndirectPing ping = decode_indirect_ping(body_of(message), scratch).value();
    record.node = ping.node;
    record.sequence = ping.sequence;
    take_indirect_ping(to, ping);
  } else if (record.type == MessageType::alive) {
    copy_update(decode_alive(body_of(message), scratch).value());
  } else if (record.type == MessageType::suspect) {
    copy_update(decode_suspect(body_of(message), scratch).value());
  } else if (record.type == MessageType::dead) {
    copy_update(decode_dead(body_of(message), scratch).value());
  } else {
    return;
  }
  sent.push_back(std::move(record));
}

bool ScriptedCluster::answers(int number, std::string_view member) {
  return host(number).running && (!acks || acks(number, member));
}

void ScriptedCluster::take_ping(int to, const Ping& ping) {
  if (!host(to).direct) return;
  if (buffered_.contains(to)) return buffered_[to].push_back(ping.sequence);
  if (answers(to, ping.node))
    pending_.emplace(now() + host(to).round_trip, PendingAck{ping.sequence, to});
}

void ScriptedCluster::take_indirect_ping(int voter, const IndirectPing& ping) {
  const int target = scripted_host_at(ping.target);
  if (!host(voter).direct || !host(voter).running || !answers(target, ping.node)) return;
  if (relays && !relays(voter, target)) return;
  const Duration onward = std::max(host(voter).round_trip, host(target).round_trip);
  pending_.emplace(now() + host(voter).round_trip + onward, PendingAck{ping.sequence, voter});
}

void ScriptedCluster::take_stream_op(const StreamOp& op) {
  if (op.kind == StreamOp::Kind::connect) {
    const int to = scripted_host_at(op.to.address.bytes());
    dials[to].push_back(now());
    if (host(to).tcp == ScriptedHost::Tcp::ignore) return;
    if (host(to).tcp == ScriptedHost::Tcp::refuse) {
      return stream_event(
          {.kind = StreamEvent::Kind::failed, .stream = op.stream, .error_number = ECONNREFUSED});
    }
    connections_[op.stream] = {.host = to};
    stream_event({.kind = StreamEvent::Kind::connected, .stream = op.stream, .peer = op.to});
    if (host(to).tcp == ScriptedHost::Tcp::accept_and_close) end_connections(to);
    return;
  }
  if (!connections_.contains(op.stream)) return;
  if (op.kind == StreamOp::Kind::keep) connections_[op.stream].kept = true;
  if (op.kind == StreamOp::Kind::write) take_stream_write(op);
  if (op.kind == StreamOp::Kind::close) connections_.erase(op.stream);
}

void ScriptedCluster::take_stream_write(const StreamOp& op) {
  const int to = connections_[op.stream].host;
  const ByteVector message = to_vector(op.bytes);
  stream_writes.push_back(message);
  stream_event({.kind = StreamEvent::Kind::written, .stream = op.stream});
  if (static_cast<MessageType>(message.front()) != MessageType::ping) return;
  Scratch scratch;
  const Ping ping = decode_ping(body_of(message), scratch).value();
  if (!answers(to, ping.node)) return;
  const ByteVector ack = datagram_of(Ack{.sequence = ping.sequence, .payload = {}});
  stream_event({.kind = StreamEvent::Kind::readable, .stream = op.stream, .bytes = ack});
}

std::vector<SentMessage> ScriptedCluster::sent_about(MessageType type,
                                                     std::string_view member) const {
  std::vector<SentMessage> found;
  for (const SentMessage& message : sent) {
    if (message.type == type && message.node == member) found.push_back(message);
  }
  return found;
}

std::vector<SentMessage> ScriptedCluster::deaths_spread(int peer) const {
  std::vector<SentMessage> found = sent_about(MessageType::dead, name(peer));
  std::erase_if(found, [&](const SentMessage& message) { return message.host == peer; });
  return found;
}

std::size_t ScriptedCluster::heartbeats_to(std::string_view member) const {
  return static_cast<std::size_t>(
      std::ranges::count_if(sent_about(MessageType::ping, member), &SentMessage::is_heartbeat));
}

std::vector<RecordedEvent> ScriptedCluster::traces(TraceKind kind, std::string_view member) const {
  std::vector<RecordedEvent> found;
  for (const RecordedEvent& each : events_) {
    if (each.event.is(kind) && each.event.name() == member) found.push_back(each);
  }
  return found;
}

std::size_t ScriptedCluster::quorum_datagrams_per_second_peak() const {
  std::vector<Instant> times;
  std::size_t peak = 0, first = 0;
  for (const SentMessage& message : sent) {
    if (!message.is_quorum_ping()) continue;
    times.push_back(message.at);
    while (message.at - times[first] >= std::chrono::seconds(1)) ++first;
    peak = std::max(peak, times.size() - first);
  }
  return peak;
}

std::multiset<int> ScriptedCluster::liveness_hosts() const {
  std::multiset<int> hosts;
  for (const auto& [stream, connection] : connections_) {
    if (connection.kept) hosts.insert(connection.host);
  }
  return hosts;
}

}  // namespace starling::test
