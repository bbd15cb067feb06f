#include "tests/support/log_cluster.h"

#include "core/base/hash.h"
#include "core/swim/tree_position.h"
#include "core/swim/versions.h"
#include "wire/tags.h"

namespace starling::test {

namespace {

constexpr Duration log_cluster_step = std::chrono::microseconds(100);
constexpr std::size_t log_cluster_tx = 256, log_cluster_tx_bytes = 2'048;

std::string zone_meta(int zone) {
  const std::string name = "zone-" + std::to_string(zone);
  const std::array<Tag, 1> tags{{{zone_tag, name}}};
  std::array<std::byte, 64> buffer;
  Writer out(buffer);
  encode_meta(tags, out);
  return std::string(as_text(out.written()));
}

}  // namespace

LogCluster::LogCluster(const LogSetup& setup)
    : setup_(setup),
      buffers_(log_cluster_tx * log_cluster_tx_bytes),
      workspace_(EnvelopeDecoder::workspace_bytes({})),
      decoder_({}, workspace_) {
  for (std::size_t i = 0; i < log_cluster_tx; ++i) {
    tx_.push_back(
        {.buffer = std::span(buffers_).subspan(i * log_cluster_tx_bytes, log_cluster_tx_bytes)});
  }
  for (int node = 0; node < setup.nodes; ++node) start(node);
  run(std::chrono::milliseconds(10));
}

Endpoint LogCluster::endpoint(int node) {
  return {IpAddress::v4(10, 0, 0, static_cast<std::uint8_t>(node)), 7946};
}

std::uint64_t LogCluster::sender_of(int node) {
  return to_number(hash_name("n" + std::to_string(node)));
}

std::string LogCluster::numbered(std::size_t number, std::size_t bytes) {
  std::string payload = std::to_string(number) + " ";
  while (payload.size() < bytes) payload += static_cast<char>('a' + (number + payload.size()) % 23);
  return payload;
}

void LogCluster::start(int index) {
  stop(index);
  Node& node = nodes_[index];
  node.options = LoneNode::options_named("n" + std::to_string(index));
  node.options.advertise = endpoint(index);
  node.options.seed = ++incarnation_;
  node.options.earlier_incarnation = Incarnation{incarnation_};
  node.options.shards = setup_.shards;
  node.options.capacity.members_max = 256;
  node.options.swim.streams = false;
  node.options.swim.push_pull_interval = {};
  if (setup_.zones > 0) node.options.meta = zone_meta(index % setup_.zones);
  if (setup_.configure) setup_.configure(index, node.options);
  const std::size_t bytes = Engine::footprint(node.options);
  node.memory = std::make_unique<ArenaBlock>(bytes + 4'096);
  node.engine.emplace(*Engine::create(node.options, node.memory->arena().bytes(bytes), now_));
  constexpr std::uint8_t abilities =
      ability_extensions | ability_heartbeats | ability_logs | ability_log_relay;
  for (const auto& [other, peer] : nodes_) {
    if (other == index) continue;
    announce(other, node.options, abilities);
    announce(index, peer.options, abilities);
  }
}

void LogCluster::stop(int node) {
  nodes_.erase(node);
}

void LogCluster::pause(int node, Duration duration) {
  nodes_.at(node).paused_until = now_ + duration;
  run(duration);
}

void LogCluster::add_serf_peer(int node, int member) {
  EngineOptions options = LoneNode::options_named("n" + std::to_string(member));
  options.advertise = endpoint(member);
  announce(node, options, 0);
  run(log_cluster_step);
}

void LogCluster::announce(int to, const EngineOptions& member, std::uint8_t abilities) {
  const VersionNumbers versions = encode_versions({});
  std::array<std::byte, 512> buffer;
  Writer out(buffer);
  encode(Alive{.incarnation = next_incarnation(member.earlier_incarnation),
               .node = member.name,
               .address = member.advertise.address.bytes(),
               .port = member.advertise.port,
               .meta = as_bytes(member.meta),
               .versions = versions,
               .abilities = abilities},
         out);
  receive(to, out.written(), 255);
}

void LogCluster::send(int node, std::string payload, const commands::UserEvent& options) {
  nodes_.at(node).queued.push_back({std::make_shared<std::string>(std::move(payload)), options});
}

void LogCluster::burst(int node, std::size_t count, std::size_t bytes) {
  for (; count > 0; --count) send(node, numbered(nodes_.at(node).numbered++, bytes));
}

void LogCluster::receive(int node, Bytes datagram, int from) {
  nodes_.at(node).inbox.emplace(now_, Datagram{from, to_vector(datagram)});
}

void LogCluster::receive(int node, const LogMessage& message, int from) {
  std::array<std::byte, 4'096> buffer;
  Writer out(buffer);
  encode_log_message(message, out);
  receive(node, out.written(), from);
}

void LogCluster::command(int index, const commands::Any& what) {
  Node& node = nodes_.at(index);
  CHECK(node.engine->commands().send({UINT64_MAX, what}));
  node.due = now_;
}

Stats LogCluster::stats(int index) {
  Node& node = nodes_.at(index);
  node.stats.reset();
  command(index, commands::Stats{});
  CHECK(run_until([&] { return node.stats.has_value(); }, std::chrono::seconds(1)));
  return *node.stats;
}

void LogCluster::run(Duration duration) {
  run_until([] { return false; }, duration);
}

bool LogCluster::run_until(const std::function<bool()>& done, Duration limit) {
  for (const Instant end = now_ + limit; now_ < end && !done(); now_ += log_cluster_step) {
    for (auto& [index, node] : nodes_) step(index, node);
  }
  return done();
}

bool LogCluster::run_until_delivered(std::size_t count, Duration limit) {
  const auto has_all = [&](const auto& entry) { return entry.second.accounted >= count; };
  return run_until([&] { return std::ranges::all_of(nodes_, has_all); }, limit);
}

bool LogCluster::is_in_order(int node, std::size_t next) const {
  for (const Delivered& each : delivered(node)) {
    if (each.gap == 0 && each.payload != numbered(next, each.payload.size())) return false;
    next += std::max<std::uint64_t>(each.gap, 1);
  }
  return true;
}

void LogCluster::step(int index, Node& node) {
  if (now_ < node.paused_until) return;
  for (; node.submitted < node.queued.size(); ++node.submitted) {
    commands::UserEvent event = node.queued[node.submitted].options;
    if (event.name.empty()) event.name = "e";
    const Bytes payload = as_bytes(*node.queued[node.submitted].payload);
    (payload.size() > 4'096 ? event.borrowed_payload : event.payload) = payload;
    if (!node.engine->commands().send({node.submitted + 1, event})) break;
    node.due = now_;
  }
  const auto arrived = node.inbox.upper_bound(now_);
  std::vector<RxPacket> rx;
  for (auto at = node.inbox.begin(); at != arrived; ++at) {
    rx.push_back({endpoint(at->second.from), at->second.bytes, 0});
  }
  if (!rx.empty() || node.due <= now_) {
    node.due = Instant::max();
    std::size_t consumed = 0;
    for (Shard& shard : node.engine->shards()) {
      // The last shard receives the datagrams, so most of them are forwarded.
      const bool receives = &shard == &node.engine->shards().back();
      const PollResult result =
          shard.poll(now_, receives ? std::span(rx) : std::span<RxPacket>(), tx_, budget);
      consumed += result.rx_consumed;
      node.due = std::min(node.due, result.shards_to_wake != 0 ? now_ : result.next_due);
      for (const TxPacket& packet : std::span(tx_).first(result.tx_count)) transmit(index, packet);
    }
    for (; consumed > 0; --consumed) node.inbox.erase(node.inbox.begin());
  }
  drain(index, node);
}

void LogCluster::transmit(int from, const TxPacket& packet) {
  const int to = std::to_integer<int>(packet.to.address.bytes().back());
  const Bytes datagram = Bytes(packet.buffer).first(packet.bytes);
  std::array<Bytes, 256> parts;
  decoder_.reset();
  const std::size_t count = decoder_.decode_envelope(datagram, {}, cipher_, parts).parts;
  for (Bytes message : std::span(parts).first(count)) {
    if (is_extension<Fragment>(message)) {  // the filters decide on the last one
      message =
          fragments_.add(packet.to, std::get<Fragment>(decode_extension(message.subspan(1))->body));
      if (message.empty()) continue;
    }
    if (on_comparison && is_extension<ComparisonMessage>(message)) {
      const auto body = std::get<ComparisonMessage>(decode_extension(message.subspan(1))->body);
      if (body.set == ComparisonMessage::Set::heads && !on_comparison(from, to, body)) return;
    }
    if (message.front() != std::byte{log_message_type}) {
      if (on_other_message) on_other_message(from, to, message);
    } else if (on_log_message &&
               !on_log_message(from, to, *decode_log_message(message.subspan(1)))) {
      return;
    }
  }
  if (!nodes_.contains(to)) return;
  nodes_.at(to).inbox.emplace(now_ + setup_.latency, Datagram{from, to_vector(datagram)});
}

void LogCluster::drain(int index, Node& node) {
  EventReader& reader = node.engine->events();
  if (!events_per_ms.contains(index)) {
    node.allowance = SIZE_MAX;
  } else if (now_.time_since_epoch() % std::chrono::milliseconds(1) == Duration::zero() ||
             node.allowance > events_per_ms[index]) {
    node.allowance = events_per_ms[index];
  }
  reader.pause_logs(node.allowance == 0);
  reader.drain(SIZE_MAX, [&](const Event& event) {
    if (const auto* const user = event.as<events::User>()) {
      (user->auxiliary ? node.auxiliary : node.delivered)
          .push_back({.payload = std::string(as_text(user->payload)),
                      .time = user->time,
                      .stamp = std::string(as_text(user->stamp))});
      node.accounted += !user->auxiliary;
      if (node.allowance > 0) reader.pause_logs(--node.allowance == 0);
    } else if (const auto* const gap = event.as<events::Gap>()) {
      node.delivered.push_back({.gap = gap->count, .gap_sender = gap->sender});
      node.accounted += gap->count;
      node.missed += gap->count;
    } else if (const auto* const stats = event.as<events::Stats>()) {
      node.stats = stats->stats;
    } else if (event.as<events::Done>() != nullptr) {
      node.done.emplace_back(event);
    }
  });
}

}  // namespace starling::test
