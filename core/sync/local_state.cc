#include "core/sync/local_state.h"

#include <algorithm>

#include "core/event_gossip/event_gossip.h"
#include "core/state/route.h"
#include "core/swim/versions.h"
#include "wire/meta_trailer.h"
#include "wire/push_pull.h"
#include "wire/serf_state.h"

namespace starling {

namespace {

// Upper bound on the headers of the message and of Serf's state, the encryption and a label.
constexpr std::size_t state_overhead_bytes = 768;
// A step ends after this many items or bytes, which take about 20 microseconds.
constexpr std::size_t step_items = 64, step_bytes = 8 << 10;
// A prime above the largest table, so its multiples visit every slot once.
constexpr std::uint32_t scattering_stride = 2'654'435'761;

constexpr std::array part_lists{&LocalStatePart::nodes, &LocalStatePart::left,
                                &LocalStatePart::statuses};

// Returns the maximum size of the members and events in a state.
std::size_t state_bytes_max(const ShardState& shard) {
  const EngineOptions& options = shard.options;
  const StateLimits& limits = options.state_limits;
  const std::size_t whole =
      std::min(shard.cipher.enabled() ? limits.sealed_bytes_max : limits.bytes_max,
               options.capacity.stream_output_bytes_max());
  const std::size_t other =
      state_overhead_bytes + (options.plain_memberlist() ? options.memberlist.state_bytes_max : 0);
  return whole - std::min(whole, other);
}

void add_entry(LocalStatePart::List& list, Bytes entry) {
  list.bytes.push(entry);
  list.count += entry.empty() ? 0 : 1;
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

}  // namespace

void LocalStateWriter::clear() {
  for (const auto list : part_lists) {
    (part_.*list).bytes.clear();
    (part_.*list).count = 0;
  }
  events_.clear();
  copying_ = {};
  position_ = 0;
}

void LocalStateWriter::begin(const LocalStateOptions& contents,
                             std::span<const LocalStatePart* const> others) {
  clear();
  ShardState& shard = *shard_;
  contents_ = contents;
  others_ = others;
  stage_ = contents.events_only ? Stage::events : Stage::hosted;
  was_loading_ = shard.join_evidence.table_loading;
  event_clock_ = shard.events.time();
  nodes_at_start_ = shard.nodes();
  // Add one per shard: a shard without listed members may still have left members.
  const std::uint64_t mine = shard.peers.size() + 1;
  const std::uint64_t all = std::max<std::uint64_t>(mine, shard.nodes() + shard.shards);
  bytes_max_ = state_bytes_max(shard) / 4 * 3 * mine / all;  // the rest is for recent events
  nodes_max_ = static_cast<std::uint32_t>(shard.options.state_limits.nodes_max * mine / all);
  // A left member has two entries: its name, and its name with a time.
  left_bytes_max_ = std::min(
      bytes_max_ / 8, shard.serf.left().size() * 2 * (shard.options.capacity.name_bytes_max + 8));
  slots_ = to_number(shard.members.slots_end());
  sampled_ = contents.partial && shard.peers.size() > partial_nodes_max;
  if (sampled_)
    nodes_max_ =
        std::min(nodes_max_, partial_nodes_max + std::min(shard.hosted.size(), partial_nodes_max));
  // A table that is certain to fit is read in order, which is faster.
  const std::uint64_t row_bytes_max =
      256 + wire_meta_bytes_max + 3 * shard.options.capacity.name_bytes_max;
  const bool fits = slots_ <= nodes_max_ && slots_ * row_bytes_max <= bytes_max_;
  offset_ = fits ? 0 : shard.rng.below(slots_);
  stride_ = fits ? 1 : scattering_stride;
}

bool LocalStateWriter::step(Instant now) {
  const auto write_item = [&] {
    switch (stage_) {
      case Stage::hosted:
        return write_hosted();
      case Stage::rows:
        return write_other_row();
      case Stage::left:
        return write_left();
      case Stage::parts:
        return copy_part();
      default:
        return write_event_slot(now);
    }
  };
  const std::size_t bytes_end = part_.bytes() + events_.size() + step_bytes;
  for (std::size_t i = 0;
       i < step_items && stage_ != Stage::done && part_.bytes() + events_.size() < bytes_end; ++i) {
    if (write_item()) continue;
    stage_ = static_cast<Stage>(std::to_underlying(stage_) + 1);
    position_ = 0;
  }
  return stage_ == Stage::done;
}

bool LocalStateWriter::write_row(Slot slot) {
  const ShardState& shard = *shard_;
  if (slot == no_slot || !shard.members.occupied(slot)) return true;
  const bool listed = shard.members.listed(slot);
  if (sampled_ && !listed) return true;
  Writer out(scratch_);
  if (listed) write_node(shard, slot, out);
  const std::size_t node_bytes = out.size();
  // Unless a left member is in the left list, the peer would apply its status as a join intent.
  const MemberStatus status = shard.serf.status(slot);
  if (status != MemberStatus::none && status != MemberStatus::left)
    SerfStateWriter(out).status(shard.members.name(slot), listed_status_time(shard, slot));
  // Peers also limit the size of Serf's state separately.
  if (part_.bytes() + out.size() + left_bytes_max_ > bytes_max_ ||
      part_.serf_bytes() + left_bytes_max_ > bytes_max_ / 2 ||
      (listed && part_.nodes.count == nodes_max_))
    return false;
  add_entry(part_.nodes, out.written().first(node_bytes));
  add_entry(part_.statuses, out.written().subspan(node_bytes));
  return true;
}

bool LocalStateWriter::write_hosted() {
  const HostedMembers& hosted = shard_->hosted;
  if (position_ < std::min(hosted.end(), partial_nodes_max)) {
    const Hosted& member = hosted.at(position_++);
    return !member.used || write_row(member.slot);
  }
  if (contents_.requester != no_slot && !precedes_rows(contents_.requester))
    write_row(contents_.requester);
  return false;
}

bool LocalStateWriter::precedes_rows(Slot slot) const {
  const Hosted* const member = shard_->hosted.of(slot);
  return member != nullptr && member - &shard_->hosted.at(0) < std::ptrdiff_t{partial_nodes_max};
}

bool LocalStateWriter::write_other_row() {
  if (position_ == slots_) return false;
  const Slot slot{
      static_cast<std::uint32_t>((offset_ + std::uint64_t{position_++} * stride_) % slots_)};
  if (slot == contents_.requester || precedes_rows(slot)) return true;
  // A gateway's sample must leave space for its peers.
  return (sampled_ && shard_->is_self(slot)) || write_row(slot);
}

bool LocalStateWriter::write_left() {
  const std::span<const Slot> left = shard_->serf.left();
  if (position_ >= left.size()) return false;
  const Slot slot = left[(offset_ + position_++) % left.size()];
  Writer out(scratch_);
  SerfStateWriter state(out);
  state.left_member(shard_->members.name(slot));
  const std::size_t name_bytes = out.size();
  state.status(shard_->members.name(slot), shard_->serf.status_time(slot));
  if (part_.bytes() + out.size() > bytes_max_ ||
      part_.serf_bytes() > bytes_max_ / (sampled_ ? 8 : 2))
    return false;
  add_entry(part_.left, out.written().first(name_bytes));
  add_entry(part_.statuses, out.written().subspan(name_bytes));
  return true;
}

bool LocalStateWriter::copy_part() {
  for (std::size_t i = 0; i < part_lists.size(); ++i) {
    if (copying_[i] == nullptr) continue;
    (part_.*part_lists[i]).bytes.push(std::exchange(copying_[i], copying_[i]->next)->bytes);
    return true;
  }
  if (position_ == others_.size()) return false;
  const LocalStatePart* const other = others_[position_++];
  // Each shard computes its share at a different instant, so during mass joins the shares may add
  // up to more than the limit.
  if (other == nullptr || part_.bytes() + other->bytes() > state_bytes_max(*shard_) ||
      part_.nodes.count + other->nodes.count > shard_->options.state_limits.nodes_max)
    return true;
  for (std::size_t i = 0; i < part_lists.size(); ++i) {
    copying_[i] = (other->*part_lists[i]).bytes.first_block();
    (part_.*part_lists[i]).count += (other->*part_lists[i]).count;
  }
  return true;
}

SerfClocks LocalStateWriter::clocks() const {
  return {.member = shard_->member_time(), .event = event_clock_, .query = shard_->queries.time()};
}

bool LocalStateWriter::write_event_slot(Instant now) {
  const EventBuffer& events = shard_->events;
  if (shard_->id != shard_zero || shard_->options.plain_memberlist()) return false;
  Writer out(scratch_);
  SerfStateWriter state(out);
  bool fits = true;
  const auto flush = [&] {
    fits =
        fits && out.ok() && part_.bytes() + events_.size() + out.size() <= state_bytes_max(*shard_);
    if (fits) events_.push(out.written());
    out.rewind(0);
  };
  const auto write_event = [&](const EventBuffer::Event& event) {
    // A starling peer must recognize a Serf copy, or it would deliver it out of order.
    const bool is_copy = !find_event_part(event.parts, EventPart::log).empty();
    EventPartsBuffer buffer;
    state.slot_event(event.name, event.payload,
                     is_copy ? parts_to_send(now, event, buffer) : Bytes{});
    flush();
  };
  const auto begin_slot = [&](LamportTime time, std::size_t count) { state.slot(time, count); };
  if (position_ == 0) state.begin(clocks(), events.slots());
  if (!events.visit_slot(position_++, begin_slot, write_event)) state.empty_slot();
  flush();
  if (fits) return position_ < events.slots();
  // Omit all events; a peer that misses one requests it.
  events_.clear();
  state.begin(clocks(), 0);
  events_.push(out.written());
  return false;
}

void LocalStateWriter::finish(BlockQueue& out) {
  const ShardState& shard = *shard_;
  BlockQueue& user_state = events_;
  Writer header(scratch_);
  const auto append = [&](BlockQueue& to, LocalStatePart::List& list) {
    to.push(header.written());
    to.splice(list.bytes);
    header.rewind(0);
  };
  if (shard.options.plain_memberlist()) {
    user_state.push(shard.payload_listener->application_state());
  } else {
    SerfStateWriter(header).left_members(clocks(), part_.left.count);
    append(user_state, part_.left);
    SerfStateWriter(header).statuses(clocks(), part_.statuses.count);
    append(user_state, part_.statuses);
  }
  const std::uint32_t nodes = part_.nodes.count;
  const std::uint32_t at_least =
      nodes + (was_loading_ || shard.join_evidence.table_loading ? 1 : 0);
  const std::uint32_t omitted =
      contents_.events_only ? 0
                            : std::max(std::min(nodes_at_start_, shard.nodes()), at_least) - nodes;
  // Without digests, a response still has the key if the requester must not take it as complete.
  const bool digests = !contents_.without_digests || (contents_.response && omitted > 0);
  encode(PushPullHeader{.nodes = nodes,
                        .user_state_bytes = static_cast<std::int64_t>(user_state.size()),
                        .join = contents_.join,
                        .digests = shard.digests && digests,
                        .omitted = omitted},
         header, SignedStyle::unsigned_form);
  append(out, part_.nodes);
  out.splice(user_state);
  clear();
}

}  // namespace starling
