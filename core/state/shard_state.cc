#include "core/state/shard_state.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "core/state/broadcast.h"
#include "core/swim/scaling.h"

namespace starling {

namespace {

constexpr std::uint32_t serf_updates_max = 16'384;

// An intent waits for its member's row, so a small table needs few.
std::uint32_t recent_intents_max(const EngineOptions& options) {
  return std::clamp(options.capacity.members_max, 256u, 4096u);
}

// One subject per slot, followed by one per hosted member for its refutations.
std::uint32_t subjects_of(const EngineOptions& options) {
  return options.capacity.members_max + options.capacity.hosted_max;
}

EnvelopePolicy policy_of(const EngineOptions& options) {
  return {.label = {.label = options.label, .skip_inbound_check = options.skip_inbound_label_check},
          .verify_incoming = options.verify_incoming,
          .verify_outgoing = options.verify_outgoing,
          .compress = options.compress,
          .encryption_version = options.versions.protocol_current == 1 ? 0u : 1u};
}

AllowList allow_list_of(const EngineOptions& options) {
  AllowList list;
  for (const std::string& network : options.swim.cidrs_allowed) {
    CHECK(list.add(network));  // validate() has already checked the networks
  }
  return list;
}

// Returns the largest message that fits in a datagram. A larger one would never leave its queue.
std::uint32_t queued_bytes_max(const EngineOptions& options, std::size_t part_overhead) {
  const EnvelopePolicy policy = policy_of(options);
  const std::size_t encryption_bytes = options.keyring.empty()          ? 0
                                       : policy.encryption_version == 0 ? encrypt_overhead_v0_max
                                                                        : encrypt_overhead_v1;
  const std::size_t overhead =
      compound_header_bytes + label_overhead(options.label) + encryption_bytes + part_overhead;
  CHECK(overhead < options.swim.udp_buffer_bytes);
  return static_cast<std::uint32_t>(options.swim.udp_bytes_max() - overhead);
}

// A queue has lists for each transmit count that a full table can require.
std::uint32_t transmit_tiers(const EngineOptions& options, std::uint32_t factor = 1) {
  const std::uint32_t limit =
      retransmit_limit(options.swim.retransmit_mult, options.capacity.members_max * options.shards);
  return std::clamp(factor * limit, 1u, DisseminationLimits{}.transmits_max);
}

DisseminationLimits membership_limits(const EngineOptions& options) {
  return {.updates_max = subjects_of(options),
          .subjects_max = subjects_of(options),
          .slab_bytes = options.capacity.queue_slab_bytes,
          .message_bytes_max = queued_bytes_max(options, compound_part_overhead_bytes),
          .transmits_max = transmit_tiers(options)};
}

// `prefix` is the number of bytes that the queue stores before each message. The prefix is counted
// in place of the type byte of the enclosing memberlist user message.
DisseminationLimits serf_limits(const EngineOptions& options, std::size_t prefix) {
  return {// A small slab fills before this many messages are queued.
          .updates_max = static_cast<std::uint32_t>(std::clamp<std::size_t>(
              options.capacity.queue_slab_bytes / 128, 4'096, serf_updates_max)),
          .subjects_max = 0,
          .slab_bytes = options.capacity.queue_slab_bytes / 2,
          .message_bytes_max = queued_bytes_max(options, compound_part_overhead_bytes + 1 - prefix),
          .transmits_max = transmit_tiers(options)};
}

DisseminationLimits query_queue_limits(const EngineOptions& options) {
  DisseminationLimits limits = serf_limits(options, 0);
  limits.transmits_max = transmit_tiers(options, query_transmit_factor);
  return limits;
}

DisseminationLimits intent_limits(const EngineOptions& options) {
  DisseminationLimits limits = serf_limits(options, 0);
  if (!options.plain_memberlist()) return limits;
  limits.updates_max = limits.subjects_max = options.memberlist.broadcasts_max;
  // All size classes add up to less than four of the largest, so no mix of sizes fills the slab.
  limits.slab_bytes = 4 * Slab::block_bytes(limits.message_bytes_max) * limits.updates_max;
  return limits;
}

EventBufferLimits event_limits(const EngineOptions& options) {
  return {.slots = static_cast<std::uint32_t>(options.serf.event_slots),
          .events_max = 8192,
          .storage_bytes = static_cast<std::uint32_t>(options.capacity.event_slab_bytes)};
}

QueryBufferLimits query_limits(const EngineOptions& options) {
  return {.slots = static_cast<std::uint32_t>(options.serf.query_slots)};
}

// Sizes the reporter for all responses that can be pending at once: commands waiting for a
// broadcast, a stream, a query or a trace, and commands already forwarded by shard 0.
Reporter::Limits report_limits(const CapacityOptions& capacity, std::uint32_t shard = 0,
                               std::uint32_t shards = 1) {
  return {.members_max = capacity.members_max,
          .answers_max = broadcast_waiters_max + capacity.streams_max + capacity.open_queries_max +
                         CommandFlow::ahead_max + 1,
          .shard = shard,
          .shards = shards};
}

// The gossip budget accumulates for up to one gossip interval, so that a tick can spend everything
// that accrued since the previous tick.
TokenBucket::Rate gossip_rate(const SwimOptions& swim) {
  return {.bytes_per_second = swim.gossip_bytes_per_second_max,
          .burst = std::clamp<Duration>(swim.gossip_interval, Duration::zero(),
                                        std::chrono::seconds(1))};
}

std::size_t stream_ops_max(const CapacityOptions& capacity) {
  // See Outbox::accepts_stream_events. A liveness connection can be closed and redialed, and the
  // removal of a key closes all inbound ones.
  return std::size_t{capacity.streams_max} * 8 + liveness_connections_max * 10 + 64;
}

// Returns the options that the shard keeps: abilities are filled in and secrets are removed. The
// keyring changes at run time, and a copy in the options would keep removed keys in memory.
EngineOptions runtime_options(const EngineOptions& given) {
  EngineOptions options = given;
  options.versions.abilities =
      DigestState::possible(given)
          ? ability_extensions | ability_heartbeats | ability_logs | ability_log_relay
          : std::uint8_t{0};
  if (speaks_extensions(options.versions)) {
    if (given.environment.wall_us != nullptr) options.versions.abilities |= ability_timed_envelope;
    if (!given.services.kv) options.versions.abilities |= ability_lacks_kv;
    if (!given.services.ordering) options.versions.abilities |= ability_lacks_ordering;
  }
  if (given.ungrouped) options.versions.abilities |= ability_ungrouped;
  options.keyring = {};
  options.entropy = {};
  return options;
}

// Domain separators for values derived from the entropy; see Keystream.
constexpr std::uint32_t purpose_nonces = 1;
constexpr std::uint32_t purpose_cookies = 2;
constexpr std::uint32_t purpose_hash_keys = 3;
constexpr std::uint32_t purpose_known = 4;
constexpr std::uint32_t purpose_coordinates = 5;

// An engine without encryption keys may have no entropy. Its seed is then the only secret.
KeystreamBlock secret_of(const EngineOptions& given, std::uint32_t purpose, ShardId id = {}) {
  return keystream_block(given.entropy, {static_cast<std::uint32_t>(given.seed),
                                         static_cast<std::uint32_t>(given.seed >> 32),
                                         static_cast<std::uint32_t>(id), purpose});
}

Entropy cookie_key_of(const EngineOptions& given) {
  const KeystreamBlock block = secret_of(given, purpose_cookies);
  Entropy key;
  std::ranges::copy(Bytes(block).first(key.size()), key.begin());
  return key;
}

// All shards of a node compute the same bucket map. Different nodes compute different maps.
BucketMap buckets_of(const EngineOptions& options, std::uint32_t shards, Rng& rng) {
  if (shards == 1) return BucketMap(1, rng);
  Rng shared(options.seed ^ 0x6275'636b'6574'7300);
  return BucketMap(shards, shared);
}

std::uint64_t seed_of(const EngineOptions& options, ShardId id) {
  return options.seed + static_cast<std::uint64_t>(id) * 0x9e37'79b9'7f4a'7c15;
}

// Derives a secret key for a hash table, so that untrusted senders cannot predict its indexes.
HashKey derive_hash_key(const EngineOptions& given, std::uint32_t purpose, ShardId id = {}) {
  const KeystreamBlock block = secret_of(given, purpose, id);
  std::uint64_t secret = 0;
  std::memcpy(&secret, block.data(), sizeof secret);
  return HashKey(secret);
}

NodeView* view_of(Arena& arena, const EngineOptions& options, NodeView* shared,
                  std::optional<NodeView>& own) {
  if (shared != nullptr) return shared;
  NodeView& view = own.emplace(arena, 1, options.capacity.hosted_max);
  view.known.emplace(arena, options.capacity.members_max, known_alives_key(options));
  view.serf_endpoints.emplace(arena, options.capacity.members_max);
  return &view;
}

}  // namespace

HashKey known_alives_key(const EngineOptions& given) {
  return derive_hash_key(given, purpose_known);
}

HashKey table_hash_key(const EngineOptions& given, ShardId id) {
  return derive_hash_key(given, purpose_hash_keys, id);
}

HashKey coordinate_hash_key(const EngineOptions& given) {
  return derive_hash_key(given, purpose_coordinates);
}

std::size_t ShardState::footprint(const EngineOptions& options, std::uint32_t component_timers) {
  const CapacityOptions& capacity = options.capacity;
  const std::uint32_t members = capacity.members_max;
  Footprint need;
  need.add(TimerWheel::footprint(first_component_timer + component_timers));
  need.make_zeroed<StreamOp>(stream_ops_max(capacity));
  need.add(Reporter::footprint(report_limits(capacity)));
  need.add(Workspace::footprint(options.envelope_limits));
  need.add(MemberTable::footprint(members, capacity.slab_bytes()));
  need.add(PeerList::footprint(members));
  for (int bitmap = 0; bitmap < 3; ++bitmap) need.make<std::uint64_t>(members / 64 + 1);
  need.make_zeroed<std::uint64_t>(members / 64 + 1);
  need.add(Suspicions::footprint(members));
  need.make_zeroed<Subject>(Urgency::urgent_updates_max);
  need.add(Dissemination::footprint(membership_limits(options)));
  need.add(HostedMembers::footprint(capacity.hosted_max, members));
  need.add(SerfMembers::footprint(members));
  need.add(RecentIntents::footprint(recent_intents_max(options)));
  need.add(EventBuffer::footprint(event_limits(options)));
  need.add(QueryBuffer::footprint(query_limits(options)));
  need.add(Dissemination::footprint(intent_limits(options)));
  need.add(Dissemination::footprint(serf_limits(options, 1)));
  need.add(Dissemination::footprint(query_queue_limits(options)));
  if (DigestState::possible(options)) need.add(DigestState::footprint(options));
  if (options.shards == 1) {
    need.add(NodeView::footprint(1, capacity.hosted_max));
    need.add(KnownAlives::footprint(members));
    need.add(SerfEndpoints::footprint(members));
  }
  return need.total();
}

ShardState::ShardState(Arena& arena, const EngineOptions& given, Instant start,
                       EventWriter event_writer, ShardPlacement placement,
                       std::uint32_t component_timers)
    : options(runtime_options(given)),
      policy(policy_of(options)),
      id(placement.id),
      shards(placement.shards),
      created(start),
      rng(seed_of(options, placement.id)),
      nonces(given.entropy, purpose_nonces, static_cast<std::uint32_t>(placement.id)),
      cookie_key(cookie_key_of(given)),
      buckets(buckets_of(options, placement.shards, rng)),
      wheel(arena, first_component_timer + component_timers, start),
      pause_guard(start),
      out(arena, stream_ops_max(options.capacity)),
      view(view_of(arena, given, placement.view, own_view)),
      queues(std::move(placement.queues)),
      report(arena,
             report_limits(options.capacity, static_cast<std::uint32_t>(placement.id),
                           placement.shards),
             std::move(event_writer)),
      cipher(given.keyring),
      freshness{.kinds = {.serf = options.serf_envelope,
                          .timed = options.environment.wall_us != nullptr}},
      own_workspace(placement.workspace != nullptr
                        ? nullptr
                        : std::make_unique<Workspace>(arena, options.envelope_limits)),
      workspace(own_workspace ? *own_workspace : *placement.workspace),
      envelope_decoder(workspace.decoder),
      envelope_encoder(workspace.encoder),
      parts(workspace.parts),
      packet_scratch(workspace.packet),
      user_scratch(workspace.user),
      members(arena, options.capacity.members_max, options.capacity.slab_bytes(),
              table_hash_key(given, placement.id)),
      peers(arena, options.capacity.members_max),
      live_starling_bits(arena.make<std::uint64_t>(options.capacity.members_max / 64 + 1)),
      live_kv_bits(arena.make<std::uint64_t>(live_starling_bits.size())),
      live_ordering_bits(arena.make<std::uint64_t>(live_starling_bits.size())),
      live_node_bits(arena.make_zeroed<std::uint64_t>(live_starling_bits.size())),
      suspicions(arena, options.capacity.members_max),
      urgency{.updates = arena.make_zeroed<Subject>(Urgency::urgent_updates_max)},
      hosted(arena, options.capacity.hosted_max, options.capacity.members_max),
      broadcasts(arena, membership_limits(given)),
      gossip_limits{.allowance = TokenBucket(gossip_rate(options.swim), start)},
      admission(allow_list_of(options)),
      serf(arena, options.capacity.members_max, options.serf.flap_timeout),
      recent_intents(arena, recent_intents_max(options), table_hash_key(given, placement.id)),
      events(arena, event_limits(options), table_hash_key(given, placement.id)),
      queries(arena, query_limits(options), table_hash_key(given, placement.id)),
      intent_queue(arena, intent_limits(given)),
      event_queue(arena, serf_limits(given, 1)),
      query_queue(arena, query_queue_limits(given)) {
  // As in Serf, a node that starts without keys cannot be given any later.
  if (cipher.enabled()) cipher.reserve(Keyring::keys_max);
  if (DigestState::possible(options)) {
    digests.emplace(arena, given);
    // Pairs with the acquire loads in NodeView.
    view->shard(id).digest.store(&digests->digest, std::memory_order_release);
  }
  report.set_trace_mask(options.traces);
  // Each Lamport clock starts at 1 and advances past the time saved by the previous run.
  member_clock.increment();
  // Restored times are trusted, however large the jump.
  const SerfOptions& restored = options.serf;
  const auto restore = [](auto& clock, LamportTime seen) {
    if (seen == LamportTime{}) return;
    clock.join_clock(seen);
    clock.witness(seen);
  };
  restore(member_clock, restored.member_clock);
  restore(events, restored.event_clock);
  restore(queries, restored.query_clock);
  events.raise_minimum(restored.event_minimum);
  queries.raise_minimum(restored.query_minimum);
}

std::string_view ShardState::representative_name() {
  const Hosted* representative = hosted.representative();
  return representative == nullptr ? std::string_view(options.name) : hosted.name(*representative);
}

bool ShardState::any_hosted_staying() const {
  return (alone() ? hosted.staying() : view->hosted_staying()) > 0;
}

bool ShardState::all_left() const {
  return (alone() ? hosted.present() : view->hosted_present()) == 0;
}

Duration ShardState::probe_spacing() const {
  const Duration spacing = options.swim.probe_interval / std::max<std::int64_t>(1, hosted.size());
  if (alone()) return spacing;
  // Each shard probes its own members, so its share of the ticks equals its share of the members.
  if (live_others == 0) return options.swim.probe_interval;
  const auto all = std::max(view->live_others(), live_others);
  return Duration(
      static_cast<Duration::rep>(static_cast<double>(spacing.count()) * all / live_others));
}

LamportTime ShardState::member_time() {
  if (!alone()) member_clock.join_clock(view->member_time());
  return member_clock.time();
}

void ShardState::publish() {
  if (alone()) return;
  ShardView& mine = view->shard(id);
  mine.nodes.store(peers.size(), std::memory_order_relaxed);
  mine.live_others.store(live_others, std::memory_order_relaxed);
  mine.live_starling_peers.store(live_starling_peers, std::memory_order_relaxed);
  mine.live_kv_peers.store(live_kv_peers, std::memory_order_relaxed);
  mine.live_ordering_peers.store(live_ordering_peers, std::memory_order_relaxed);
  mine.live_log_peers.store(live_log_peers, std::memory_order_relaxed);
  mine.live_peers_without_logs.store(live_others - live_log_peers, std::memory_order_relaxed);
  // Gossip then treats all hosted peers as one target.
  const std::uint32_t omitted = is_mostly_hosted() ? std::max(live_others - live_nodes, 1u) - 1 : 0;
  mine.gossip_targets.store(live_others + dead_gossip_targets - omitted, std::memory_order_relaxed);
  mine.gossip_starling_targets.store(live_starling_peers - std::min(live_starling_peers, omitted),
                                     std::memory_order_relaxed);
  mine.serf_total.store(serf.counts().total, std::memory_order_relaxed);
  mine.member_time.store(to_number(member_clock.time()), std::memory_order_relaxed);
  mine.events.store(events.digest(), std::memory_order_relaxed);
  publish_hosted();
  if (!report.behind()) mine.commands_done.store(commands.taken, std::memory_order_relaxed);
}

void ShardState::publish_hosted() {
  if (alone()) return;
  view->shard(id).hosted_staying.store(hosted.staying(), std::memory_order_relaxed);
  view->shard(id).hosted_present.store(hosted.present(), std::memory_order_relaxed);
}

SequenceNumber ShardState::next_sequence() {
  sequence = (sequence + 1) & (heartbeat_sequence_bit - 1);
  if (sequence == 0) sequence = 1;
  return SequenceNumber{static_cast<std::uint32_t>(id) << 24 | sequence};
}

}  // namespace starling
