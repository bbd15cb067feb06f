#include "core/sync/local_state.h"

#include <algorithm>

#include "core/event_gossip/event_gossip.h"
#include "core/swim/versions.h"
#include "wire/push_pull.h"
#include "wire/serf_state.h"

namespace starling {

namespace {

// Space reserved before the nodes for the header, whose size depends on what follows.
constexpr std::size_t header_reserve_bytes = 64;
// Upper bound on the overhead of encryption and a label.
constexpr std::size_t envelope_buffer_bytes = 512;
// Maximum size of a status entry without its name: lengths and a time.
constexpr std::size_t status_bytes = 12;
// Minimum size of a member: the keys of its node state.
constexpr std::size_t member_bytes_min = 64;

// Returns the maximum state size that peers accept, excluding the envelope.
std::size_t state_bytes_max(const ShardState& shard) {
  const StateLimits& limits = shard.options.state_limits;
  const std::size_t whole = shard.cipher.enabled() ? limits.sealed_bytes_max : limits.bytes_max;
  return whole - std::min(whole, envelope_buffer_bytes);
}

// This shard's share of the state limits. A quarter of the bytes is reserved for recent events.
struct StateShare {
  std::size_t bytes = 0;
  std::uint32_t nodes = 0;
};
StateShare share_of(const ShardState& shard) {
  // Add one per shard: a shard without listed members may still have left members.
  const std::uint64_t mine = shard.peers.size() + 1;
  const std::uint64_t all = std::max<std::uint64_t>(mine, shard.nodes() + shard.shards);
  std::size_t bytes = state_bytes_max(shard);
  if (shard.options.plain_memberlist())
    bytes -= std::min(bytes, shard.options.memberlist.state_bytes_max);
  return {.bytes = bytes / 4 * 3 * mine / all,
          .nodes = static_cast<std::uint32_t>(shard.options.state_limits.nodes_max * mine / all)};
}

void write_node(const ShardState& shard, Slot slot, Writer& out) {
  const VersionNumbers versions = encode_versions(shard.members.versions(slot));
  const Endpoint& at = shard.members.endpoint(slot);
  encode(NodeState{.name = shard.members.name(slot),
                   .address = at.address.bytes(),
                   .port = at.port,
                   .meta = shard.members.meta(slot),
                   .incarnation = shard.members.incarnation(slot),
                   .state = static_cast<std::int64_t>(shard.members.state(slot)),
                   .versions = versions,
                   .abilities = shard.members.versions(slot).abilities},
         out);
}

// Splits the written bytes into nodes, left members and statuses.
void set_pieces(LocalStatePart& part, Bytes written, std::size_t nodes_end, std::size_t left_end) {
  part.nodes = written.first(nodes_end);
  part.left = written.subspan(nodes_end, left_end - nodes_end);
  part.statuses = written.subspan(left_end);
}

// Writes all of memberlist's nodes and all of Serf's members, which also include left members.
// Returns false if they exceed the share.
bool write_all(const ShardState& shard, const StateShare& share, MutableBytes buffer,
               LocalStatePart& part) {
  const std::uint32_t nodes = shard.peers.size();
  if (nodes > share.nodes || nodes * member_bytes_min > share.bytes) return false;
  Writer out(buffer.first(std::min(buffer.size(), share.bytes)));
  for (const Slot slot : shard.peers.all()) write_node(shard, slot, out);
  const std::size_t nodes_end = out.size();
  SerfStateWriter state(out);
  for (const Slot slot : shard.serf.left()) state.left_member(shard.members.name(slot));
  const std::size_t left_end = out.size();
  const auto end = to_number(shard.members.slots_end());
  for (std::uint32_t i = 0; out.ok() && i < end; ++i) {
    const Slot slot{i};
    if (!shard.members.occupied(slot) || !shard.serf.contains(slot)) continue;
    state.status(shard.members.name(slot), shard.serf.status_time(slot));
  }
  // Peers also limit the size of Serf's state separately.
  if (!out.ok() || out.size() - nodes_end > share.bytes / 2) return false;
  set_pieces(part, out.written(), nodes_end, left_end);
  part.node_count = nodes;
  part.left_count = static_cast<std::uint32_t>(shard.serf.left().size());
  part.status_count = shard.serf.counts().total;
  return true;
}

// A range of a list, wrapping around at its end. The peer list is kept shuffled, so a range of it
// is a random sample.
struct SampleRange {
  std::uint32_t first = 0, count = 0;
};

// Selects as many left members as fit in `bytes_max`.
SampleRange choose_left(ShardState& shard, std::size_t bytes_max) {
  const std::span<const Slot> left = shard.serf.left();
  SampleRange range;
  if (left.empty()) return range;
  range.first = shard.rng.below(static_cast<std::uint32_t>(left.size()));
  for (std::size_t bytes = 0; range.count < left.size(); ++range.count) {
    const Slot slot = left[(range.first + range.count) % left.size()];
    bytes += 2 * (shard.members.name(slot).size() + status_bytes);
    if (bytes > bytes_max) break;
  }
  return range;
}

// Calls fn(Slot) for the local members, then for the sampled others. Stops if fn returns false.
template <class Fn>
void for_each_sampled(ShardState& shard, const SampleRange& range, Fn&& fn) {
  std::uint32_t own = 0;
  bool more = true;
  shard.hosted.for_each([&](const Hosted& member) {
    // A hosted member that another shard owns has no slot here.
    if (!more || member.slot == no_slot || own == partial_nodes_max) return;
    ++own;
    more = fn(member.slot);
  });
  for (std::uint32_t i = 0; more && i < range.count; ++i) {
    const Slot slot = shard.peers.at((range.first + i) % shard.peers.size());
    if (!shard.is_self(slot)) more = fn(slot);
  }
}

// Writes as many members as fit, and Serf's state for them and for a sample of left members.
LocalStatePart write_sample(ShardState& shard, const StateShare& share, std::uint32_t members_max,
                            MutableBytes buffer, Slot requester) {
  LocalStatePart part;
  if (shard.peers.empty()) return part;
  SampleRange sample{.first = shard.rng.below(shard.peers.size()),
                     .count = std::min(members_max, shard.peers.size())};
  const std::span<const Slot> peers = shard.peers.all();
  if (const auto at = std::ranges::find(peers, requester); at != peers.end())
    sample.first = static_cast<std::uint32_t>(at - peers.begin());
  const std::span<const Slot> left = shard.serf.left();
  const SampleRange gone = choose_left(shard, share.bytes / 8);
  Writer out(buffer);
  std::size_t names_bytes = share.bytes / 8;  // bytes reserved for the data after the nodes
  for_each_sampled(shard, sample, [&](Slot slot) {
    const std::size_t before = out.size();
    write_node(shard, slot, out);
    names_bytes += shard.members.name(slot).size() + status_bytes;
    if (!out.ok() || out.size() + names_bytes > share.bytes || part.node_count == share.nodes) {
      out.rewind(before);
      return false;
    }
    ++part.node_count;
    return true;
  });
  const std::size_t nodes_end = out.size();
  SerfStateWriter state(out);
  const auto left_at = [&](std::uint32_t i) { return left[(gone.first + i) % left.size()]; };
  for (std::uint32_t i = 0; i < gone.count; ++i) state.left_member(shard.members.name(left_at(i)));
  const std::size_t left_end = out.size();
  const auto write_status = [&](Slot slot) {
    state.status(shard.members.name(slot), shard.serf.status_time(slot));
    ++part.status_count;
  };
  for (std::uint32_t i = 0; i < gone.count; ++i) write_status(left_at(i));
  std::uint32_t seen = 0;
  for_each_sampled(shard, sample, [&](Slot slot) {
    if (seen++ == part.node_count) return false;
    // Omit the status of a left member here. Unless the member is also in the left list above, the
    // peer would apply its status as a join intent.
    const MemberStatus status = shard.serf.status(slot);
    if (status != MemberStatus::none && status != MemberStatus::left) write_status(slot);
    return true;
  });
  if (!out.ok()) return {};
  set_pieces(part, out.written(), nodes_end, left_end);
  part.left_count = gone.count;
  return part;
}

// The shards' parts that go into one state. Each shard computes its share of the size limit at a
// different instant, so during mass joins the shares may add up to slightly more than the limit. A
// part that does not fit is omitted.
class StateParts {
 public:
  void add(const ShardState& shard, const LocalStatePart& part) {
    const std::size_t bytes = part.nodes.size() + part.left.size() + part.statuses.size();
    if (bytes == 0) return;  // for example, this shard's own entry among the gathered parts
    if (bytes_ + bytes > state_bytes_max(shard) - header_reserve_bytes) return;
    if (nodes_ + part.node_count > shard.options.state_limits.nodes_max) return;
    bytes_ += bytes;
    nodes_ += part.node_count;
    parts_[count_++] = &part;
  }
  std::size_t count(std::uint32_t LocalStatePart::*which) const {
    std::size_t sum = 0;
    for (const LocalStatePart* part : all()) sum += part->*which;
    return sum;
  }
  void put(Bytes LocalStatePart::*which, Writer& out) const {
    for (const LocalStatePart* part : all()) out.put(part->*which);
  }

 private:
  std::span<const LocalStatePart* const> all() const { return std::span(parts_).first(count_); }

  std::array<const LocalStatePart*, shards_max> parts_{};
  std::size_t count_ = 0, bytes_ = 0, nodes_ = 0;
};

void write_user_state(ShardState& shard, Instant now, const StateParts& parts, bool events,
                      Writer& out) {
  if (shard.options.plain_memberlist()) return out.put(shard.payload_listener->application_state());
  const SerfClocks clocks{
      .member = shard.member_time(), .event = shard.events.time(), .query = shard.queries.time()};
  SerfStateWriter state(out);
  state.begin(clocks, events ? shard.events.slots() : 0);
  if (events) {
    EventPartsBuffer parts_buffer;
    shard.events.for_each_slot(
        [&](LamportTime time, std::size_t count) { state.slot(time, count); },
        [&] { state.empty_slot(); },
        [&](const EventBuffer::Event& event) {
          // A starling peer must recognize a Serf copy, or it would deliver it out of order.
          const bool is_copy = !find_event_part(event.parts, EventPart::log).empty();
          state.slot_event(event.name, event.payload,
                           is_copy ? parts_to_send(now, event, parts_buffer) : Bytes{});
        });
  }
  state.left_members(clocks, parts.count(&LocalStatePart::left_count));
  parts.put(&LocalStatePart::left, out);
  state.statuses(clocks, parts.count(&LocalStatePart::status_count));
  parts.put(&LocalStatePart::statuses, out);
}

}  // namespace

LocalStatePart write_local_state_part(ShardState& shard, bool partial, MutableBytes buffer,
                                      Slot requester) {
  const StateShare share = share_of(shard);
  const bool sampled = partial && shard.peers.size() > partial_nodes_max;
  LocalStatePart part;
  if (!sampled && write_all(shard, share, buffer, part)) return part;
  return write_sample(shard, share, sampled ? partial_nodes_max : shard.peers.size(), buffer,
                      requester);
}

Bytes build_push_pull(SyncState& sync, const LocalStateOptions& contents, MutableBytes part_buffer,
                      MutableBytes buffer) {
  ShardState& shard = sync.shard;
  if (buffer.size() < header_reserve_bytes) return {};
  LocalStatePart own;
  StateParts parts;
  if (!contents.events_only) {
    own = write_local_state_part(shard, contents.partial, part_buffer,
                                 contents.join ? contents.requester : no_slot);
    parts.add(shard, own);
    for (const LocalStatePart& part : sync.local_state_gather.parts) parts.add(shard, part);
  }
  const MutableBytes rest = buffer.subspan(header_reserve_bytes);
  Writer body(rest.first(std::min(rest.size(), state_bytes_max(shard))));
  parts.put(&LocalStatePart::nodes, body);
  if (!body.ok()) return {};
  const std::size_t nodes_bytes = body.size();
  write_user_state(shard, contents.now, parts, true, body);
  if (!body.ok()) {
    // The recent events exceed the quarter of the size limit that is reserved for them. Omit them;
    // a peer that misses one requests it.
    body.rewind(nodes_bytes);
    write_user_state(shard, contents.now, parts, false, body);
  }
  if (!body.ok()) return {};

  const std::size_t nodes = parts.count(&LocalStatePart::node_count);
  const std::size_t at_least = nodes + (shard.join_evidence.table_loading ? 1 : 0);
  const std::size_t omitted =
      contents.events_only ? 0 : std::max<std::size_t>(shard.nodes(), at_least) - nodes;
  // Without digests, a response still has the key if the requester must not take it as complete.
  const bool digests = !contents.without_digests || (contents.response && omitted > 0);
  std::array<std::byte, header_reserve_bytes> header_bytes;
  Writer header(header_bytes);
  encode(PushPullHeader{.nodes = static_cast<std::int64_t>(nodes),
                        .user_state_bytes = static_cast<std::int64_t>(body.size() - nodes_bytes),
                        .join = contents.join,
                        .digests = shard.digests && digests,
                        .omitted = static_cast<std::uint32_t>(omitted)},
         header, SignedStyle::unsigned_form);
  CHECK(header.ok());
  const std::size_t start = header_reserve_bytes - header.size();
  std::copy(header.written().begin(), header.written().end(),
            buffer.begin() + static_cast<std::ptrdiff_t>(start));
  return Bytes(buffer).subspan(start, header.size() + body.size());
}

}  // namespace starling
