#include "core/events/state.h"

#include "core/state/route.h"
#include "core/state/send.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

constexpr std::size_t log_peers_max = 256, log_peers_per_set = 8;
constexpr std::size_t inbound_links_max = 256;

std::span<LogPeer> peer_set(std::span<LogPeer> peers, const Endpoint& at) {
  const std::size_t set =
      hash_bytes(at.address.bytes(), at.port) % (log_peers_max / log_peers_per_set);
  return peers.subspan(set * log_peers_per_set, log_peers_per_set);
}

// Enough for 100 simultaneous logs at the top of the tree of a million members.
std::size_t links_max(const CapacityOptions& capacity) {
  return std::min<std::size_t>(8'192, std::size_t{capacity.logs_max} * 16);
}

// One packet for each link, and a flow control window for each of 4 to 16 children.
std::size_t sent_packets_max(const CapacityOptions& capacity) {
  return links_max(capacity) + std::min<std::size_t>(capacity.log_store_bytes / 1'024, 65'536);
}

// Each store holds at least a few of the largest packets.
std::size_t store_bytes(const EngineOptions& options, std::size_t eighths) {
  return std::max(options.capacity.log_store_bytes / 8 * eighths, 16 * options.tx_buffer_bytes());
}

// Derives from the entropy if there is any. The start time separates runs that share a seed.
std::uint64_t run_secret(const ShardState& shard, Instant start) {
  const auto time = static_cast<std::uint64_t>(start.time_since_epoch().count());
  return hash_bytes(shard.cookie_key, time);
}

// At least a page, which stays untouched until an eviction.
std::size_t evicted_logs_max(const CapacityOptions& capacity) {
  return std::max(2uz * capacity.logs_max, small_page_bytes / sizeof(EvictedLog) + 1);
}

std::uint32_t own_logs(const EngineOptions& options) {
  return options.fleet_label.empty() ? 1 : 2;
}

bool is_encrypting(const ShardState& shard) {
  return shard.cipher.enabled() && shard.policy.verify_outgoing;
}

const StoredPacket* find_stored(const LogState& state, const SenderLog& log, std::uint64_t number) {
  const bool busy = log.reporting.counted_busy;
  const StoredPacket* const found =
      (busy ? state.busy_store : state.quiet_store).find(log.key, number);
  return found != nullptr ? found
                          : (busy ? state.quiet_store : state.busy_store).find(log.key, number);
}

void put_stored(LogState& state, const StoredPacket& header, Bytes bytes, bool busy) {
  (busy ? state.busy_store : state.quiet_store)
      .put(header, bytes, [&](const StoredPacket& evicted) {
        SenderLog* const loser = state.logs.find(evicted.log);
        if (loser == nullptr) return;
        loser->lacks_space = true;
        if (evicted.position.packet < loser->oldest) return;
        std::uint64_t keep_from = evicted.end().packet;
        if (keep_from > loser->mark.packet) {
          loser->mark = evicted.end();
          loser->mark_at = evicted.appended_at;
        }
        if (loser->delivered < keep_from) {
          // The application is too slow. One larger gap is more useful to it than many small ones.
          if (loser->complete > keep_from) keep_from += (loser->complete - keep_from) / 8;
          state.mark_ready(*loser);
        }
        state.discard_before(*loser, keep_from);
      });
}

}  // namespace

LogState::LogState(Arena& arena, ShardState& its_shard, EventGossipState& its_event_gossip,
                   RingWriter log_ring, std::uint32_t first_timer_id, Instant start)
    : shard(its_shard),
      event_gossip(its_event_gossip),
      first_timer(first_timer_id),
      own_id{.sender = to_number(hash_name(shard.options.name))},
      packet_bytes_max(packet_payload_bytes(shard) - log_data_header_bytes -
                       (is_encrypting(shard) ? 0 : crc_header_bytes)),
      rng(run_secret(shard, start) + static_cast<std::uint64_t>(shard.id)),
      ring(std::move(log_ring)),
      logs(arena, shard.options.capacity.logs_max, HashKey(rng.next())),
      quiet_store(arena, store_bytes(shard.options, 1)),
      busy_store(arena, store_bytes(shard.options, 7)),
      evicted_logs(arena.make_zeroed<EvictedLog>(evicted_logs_max(shard.options.capacity))),
      ready(arena.make<std::uint32_t>(shard.options.capacity.logs_max)),
      is_ready(arena.make<bool>(shard.options.capacity.logs_max)),
      links(arena.make_zeroed<TreeLink>(links_max(shard.options.capacity))),
      last_tag(static_cast<std::uint16_t>(run_secret(shard, start))),
      sent{arena.make_zeroed<SentPacket>(sent_packets_max(shard.options.capacity))},
      inbound(arena.make_zeroed<InboundLink>(inbound_links_max)),
      delay_ceiling(shard.options.delay_ceiling()),
      peers(arena.make_zeroed<LogPeer>(log_peers_max)),
      tree(arena, shard.shards),
      cells(arena, own_logs(shard.options) - 1),
      rows{.branch_of = arena.make<std::uint8_t>(shard.options.capacity.members_max)},
      own(arena.make<OwnLog>(own_logs(shard.options))),
      comparison(arena, *this, timer(LogTimer::pull)) {
  set_run(static_cast<std::uint32_t>(run_secret(shard, start)));
  // The logs share the buffer, because a batch appends to only one.
  const MutableBytes buffer = arena.bytes(shard.options.swim.udp_buffer_bytes);
  // A relay in another cell may have a longer label of its own.
  const std::size_t fleet_bytes =
      LogOrigin::bytes_max + 2 * label_overhead(shard.options.fleet_label);
  own.back().buffer = buffer.first(packet_bytes_max - std::min(fleet_bytes, packet_bytes_max / 2));
  own.front().buffer = buffer.first(packet_bytes_max);
}

void LogState::set_run(std::uint32_t run) {
  own.back().id = {own_id.sender, run | LogId::fleet_bit};
  own.front().id = {own_id.sender, run & ~LogId::fleet_bit};
  own_id = own.back().id;
}

std::size_t LogState::footprint(const EngineOptions& options) {
  const CapacityOptions& capacity = options.capacity;
  Footprint need;
  need.add(LogTable::footprint(capacity.logs_max));
  need.add(PacketStore::footprint(store_bytes(options, 1)));
  need.add(PacketStore::footprint(store_bytes(options, 7)));
  need.make_zeroed<EvictedLog>(evicted_logs_max(capacity));
  need.make<std::uint32_t>(capacity.logs_max);
  need.make<bool>(capacity.logs_max);
  need.make_zeroed<TreeLink>(links_max(capacity));
  need.make_zeroed<SentPacket>(sent_packets_max(capacity));
  need.make_zeroed<InboundLink>(inbound_links_max);
  need.make_zeroed<LogPeer>(log_peers_max);
  need.add(TreeTable::footprint(options.shards));
  need.add(TreeTable::footprint(own_logs(options) - 1));
  need.make<OwnLog>(own_logs(options));
  need.make<std::uint8_t>(capacity.members_max);
  need.bytes(options.swim.udp_buffer_bytes);
  need.make_zeroed<PublishedHead>(capacity.logs_max);
  return need.total();
}

ShardId LogState::owner(std::uint64_t sender) const {
  return sender == own_id.sender ? shard_zero : shard.buckets.owner(NameHash{sender});
}

Instant LogState::since(const LogId& log) const {
  return std::max(
      {joined(), evicted_until, log.is_fleet() ? Instant::min() : shard.cell_entered_at});
}

Instant LogState::joined() const {
  // Pairs with the store in SenderLogs::on_join().
  const Instant joined{Duration(shared().joined_at.load(std::memory_order_relaxed))};
  return joined - downtime_deficit.value_or(Duration::zero());
}

const StoredPacket* LogState::packet(const SenderLog& log, std::uint64_t number) const {
  if (number < log.oldest || number >= log.received_end) return nullptr;
  return find_stored(*this, log, number);
}

void LogState::store_skipped(SenderLog& log, const StoredPacket& header, Bytes bytes, bool busy) {
  if (find_stored(*this, log, header.position.packet) == nullptr) {
    const auto is_needed = [&](const StoredPacket& other) {
      const SenderLog* const owner = logs.find(other.log);
      return owner != nullptr && (owner->custody != 0 || other.position.packet >= owner->delivered);
    };
    log.lacks_space |= (busy ? busy_store : quiet_store).would_evict(bytes.size(), is_needed);
    if (log.lacks_space) return;
    put_stored(*this, header, bytes, busy);
  }
  log.copied = std::max(log.copied, log.oldest);
  while (log.oldest > 0 && find_stored(*this, log, log.oldest - 1) != nullptr) --log.oldest;
}

void LogState::store(SenderLog& log, const StoredPacket& header, Bytes bytes, bool busy) {
  put_stored(*this, header, bytes, busy);
  log.received_end = std::max(log.received_end, header.position.packet + 1);
  if (header.position.packet >= log.fork.end) {
    log.fork.end = header.position.packet + 1;
    log.fork.nonce = header.nonce;
    log.fork.unverified = UINT64_MAX;
  }
  if (header.serf_copies) log.copies_end = std::max(log.copies_end, header.position.packet + 1);
  if (header.position.packet == log.complete) ++log.complete;
  while (packet(log, log.complete) != nullptr) ++log.complete;
  // A LogStatus gives a head without its time.
  if (!extend(log, header.end(), header.appended_at) && header.end() == log.head &&
      header.appended_at + age_error_max < log.head_at) {
    set_head_time(log, header.appended_at);
    comparison.publish(log, log.checksum);
  }
  mark_ready(log);
}

void LogState::discard_before(SenderLog& log, std::uint64_t number) {
  if (number <= log.oldest) return;
  log.oldest = number;
  log.skipped |= log.delivered < number;
  if (log.delivered < number) log.offset = log.taken = 0;
  log.delivered = std::max(log.delivered, number);
  if (number <= log.complete) return;
  log.complete = number;
  log.received_end = std::max(log.received_end, number);
  while (packet(log, log.complete) != nullptr) ++log.complete;
}

void LogState::skip_old(SenderLog& log, const LogPosition& position, Instant appended_at,
                        bool certain) {
  if (log.has_start() || position.packet <= log.mark.packet) return;
  extend(log, position, appended_at);
  if (!downtime_deficit) return;
  discard_before(log, position.packet);
  log.mark = position;
  log.mark_at = appended_at;
  // Pairs with the store in SenderLogs::on_join().
  const Instant joined{Duration(shared().joined_at.load(std::memory_order_relaxed))};
  // In a full table, the time of a packet can also show that only an eviction has made it old.
  const bool unseen = logs.full()
                          ? appended_at >= joined && evicted_until > joined &&
                                (appended_at < evicted_until || log.events_accounted > 0)
                          : shard.options.events.joined_at && !shard.options.events.places_dropped;
  if (certain || !unseen || appended_at < shard.created - log_head_lifetime)
    log.events_accounted = std::max(log.events_accounted, position.event);
  log.skipped = log.delivered > position.packet;
  mark_ready(log);
}

bool LogState::extend(SenderLog& log, const LogPosition& head, Instant appended_at) {
  if (head.packet > log.written_end) log.fork.ahead_at = std::min(log.fork.ahead_at, appended_at);
  if (head.packet <= log.head.packet) return false;
  log.head = head;
  set_head_time(log, appended_at);
  mark_ready(log);
  return true;
}

void LogState::mark_ready(const SenderLog& log) {
  if (std::exchange(is_ready[log.key.index], true)) return;
  if (ready_count == 0) ready_first = 0;  // keeps the queue within few pages
  ready[(ready_first + ready_count++) % ready.size()] = log.key.index;
}

LogPeer& LogState::peer(const Endpoint& at) {
  const std::span<LogPeer> set = peer_set(peers, at);
  auto entry = std::ranges::find(set, at, &LogPeer::at);
  if (entry == set.end()) {
    entry = std::ranges::min_element(set, {}, &LogPeer::last_use);
    *entry = {.at = at, .path = Path(delay_ceiling)};
  }
  entry->last_use = ++peer_uses;
  return *entry;
}

const LogPeer* LogState::find_peer(const Endpoint& at) const {
  const std::span<LogPeer> set = peer_set(peers, at);
  const auto entry = std::ranges::find(set, at, &LogPeer::at);
  return entry == set.end() ? nullptr : &*entry;
}

std::optional<Endpoint> LogState::sender_endpoint(const SenderLog& log) const {
  const std::optional<Slot> slot = shard.members.find(NameHash{log.id.sender});
  if (!slot || shard.is_self(*slot) || !is_exposed(shard.members.state(*slot))) return std::nullopt;
  return shard.members.endpoint(*slot);
}

std::optional<Endpoint> LogState::random_peer() {
  const std::optional<Endpoint> chosen = tree.random_candidate(rng);
  if (chosen && in_fleet()) peer(*chosen).in_cell = true;
  return chosen;
}

bool LogState::draw_sample(std::uint32_t doublings) {
  return rng.below(std::uint64_t{shard.log_peers()} + 1) < std::uint64_t{flow_sample}
                                                               << std::min(doublings, 32u);
}

LogData LogState::data_of(const SenderLog& log, const StoredPacket& stored, Instant now) {
  std::uint8_t previous_run = log.ordering.previous_run;  // this member may be fetching that run
  if (previous_run == 0 && stored.position.packet == log.oldest) {
    const SenderLog* previous = nullptr;
    logs.for_each_run(log.id, [&](const SenderLog& other) {
      if (other.epoch < log.epoch && (previous == nullptr || other.epoch > previous->epoch))
        previous = &other;
    });
    if (previous != nullptr && previous->checksum != 0) previous_run = run_tag(previous->id);
  }
  const bool busy = now < log.reporting.busy_until;
  return {.log = log.id,
          .epoch = log.epoch,
          .position = stored.position,
          .starts = stored.starts,
          .first_start = stored.first_start,
          .age_ms = age_ms_of(now, stored.appended_at),
          .serf_copies = stored.serf_copies,
          .window = busy ? log.reporting.window : std::uint16_t{0},
          .slowest = log.reporting.slowest,
          .bytes = stored.bytes(),
          .nonce = stored.nonce,
          .previous_nonce = stored.previous_nonce,
          .previous_run = previous_run,
          .origin = log.origin};
}

// Encryption authenticates the message. Without it, the CRC detects what UDP's checksum misses.
void LogState::send(const Endpoint& to, const LogMessage& message, bool narrow) {
  Writer out(shard.user_scratch);
  encode_log_message(message, out);
  CHECK(out.ok());  // no stored packet is larger than a datagram
  const LogPeer* const known = in_fleet() ? find_peer(to) : nullptr;
  const bool fleet = in_fleet() && log_message_subject(out.written()).is_fleet() &&
                     (known == nullptr || !known->in_cell);
  send_to_peer(shard, to, out.written(),
               {.narrow = narrow, .fleet = fleet, .with_crc = !is_encrypting(shard)});
}

void LogState::report_stall(Instant now, const Endpoint& with, bool acks_probes) {
  const std::string_view cause = stall_cause(peer(with).path, acks_probes);
  ++shard.counters.log_transfers_stalled;
  shard.report.trace(now, TraceKind::transfer_stalled, {.endpoint = with, .text = cause},
                     shard.counters);
}

Duration LogState::round_trip(const Endpoint& to, Duration estimate) const {
  const LogPeer* const known = find_peer(to);
  return known == nullptr ? estimate : known->path.round_trip(estimate);
}

std::uint32_t age_ms_of(Instant now, Instant then) {
  const auto age = std::chrono::duration_cast<std::chrono::milliseconds>(now - then).count();
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(age, 0, UINT32_MAX - 1));
}

}  // namespace starling
