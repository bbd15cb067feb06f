#include "core/membership/member_fetch.h"

#include <algorithm>

#include "core/state/cookie.h"
#include "core/state/route.h"
#include "core/state/send.h"
#include "core/swim/rules.h"
#include "core/swim/versions.h"

namespace starling {

namespace {

// Maximum members per IWANT, which limits amplification by a forged request. Further members go in
// the next IWANT.
constexpr std::size_t members_per_request = 32;
// The response timeout is the probe timeout divided by this.
constexpr int member_timeout_divisor = 10;

using MessageBuffer = std::array<std::byte, extension_header_bytes + member_ids_bytes_max>;

// Forwards the ids of other shards' members to their owners.
template <class Message>
void forward_member_ids(ShardState& shard, const WantList::Announcer& from,
                        const Message& message) {
  for (std::uint32_t i = 0; !shard.alone() && i < shard.shards; ++i) {
    const ShardId shard_id{static_cast<std::uint8_t>(i)};
    if (shard_id == shard.id) continue;
    MessageBuffer buffer;
    Writer out(buffer);
    encode(from.cookie, Message{}, out);
    message.ids.for_each([&](const MemberId& id) {
      if (shard.buckets.owner(NameHash{id.name}) == shard_id) write_fields(id, out);
    });
    if (out.size() == extension_header_bytes) continue;
    const RoutedMessage routed{.message = out.written()};
    post_batch(shard, shard_id, from.at, std::span(&routed, 1));
  }
}

bool may_send(const ShardState& shard) {
  return shard.out.packets_left() > shard.out.packets_reserved();
}

// Encodes the row as the alive message that its member would send.
Bytes alive_message(const ShardState& shard, Slot slot, MutableBytes buffer) {
  const VersionNumbers versions = encode_versions(shard.members.versions(slot));
  const Endpoint& at = shard.members.endpoint(slot);
  Writer out(buffer);
  encode(Alive{.incarnation = shard.members.incarnation(slot),
               .node = shard.members.name(slot),
               .address = at.address.bytes(),
               .port = at.port,
               .meta = shard.members.meta(slot),
               .versions = versions,
               .abilities = shard.members.versions(slot).abilities},
         out);
  CHECK(out.ok());  // name and metadata sizes are validated on receipt
  return out.written();
}

}  // namespace

void apply_member_ihave(MembershipState& membership, Instant now,
                        const WantList::Announcer& announcer, const MemberIHave& message) {
  ShardState& shard = membership.shard;
  forward_member_ids(shard, announcer, message);
  message.ids.for_each([&](const MemberId& id) { shard.members.prefetch(NameHash{id.name}); });
  message.ids.for_each([&](const MemberId& id) { shard.members.prefetch_row(NameHash{id.name}); });
  message.ids.for_each([&](const MemberId& id) {
    const NameHash name{id.name};
    if (!shard.owns(name)) return;
    const std::optional<Slot> slot = shard.members.find(name);
    // Request a dead member's update regardless of the incarnation, because the member may have
    // restarted elsewhere with a lower one.
    const bool known = slot && shard.members.listed(*slot) &&
                       is_exposed(shard.members.state(*slot)) &&
                       shard.members.incarnation(*slot) >= id.incarnation;
    if (!known) {
      membership.member_wants.add(EventId{id.name}, announcer, now, to_number(id.incarnation));
    }
  });
  request_member_updates(membership, now);
}

void serve_member_iwant(ShardState& shard, const WantList::Announcer& requester,
                        const MemberIWant& message) {
  forward_member_ids(shard, requester, message);
  const SyncCookie cookie = cookie_for(shard, requester.at.address);
  const bool trusted = requester.cookie == cookie;
  const std::uint64_t bytes_before = shard.counters.bytes_out;
  MessageBuffer ids_buffer;
  Writer ids(ids_buffer);
  encode(cookie, MemberIHave{}, ids);
  CompoundBuilder builder(shard.packet_scratch);
  std::size_t count = 0;
  message.ids.for_each([&](const MemberId& id) {
    const NameHash name{id.name};
    if (!shard.owns(name) || ++count > members_per_request) return;
    const std::optional<Slot> slot = shard.members.find(name);
    if (!slot || !shard.members.listed(*slot) || !is_exposed(shard.members.state(*slot))) return;
    if (!trusted) {
      write_fields(MemberId{.name = id.name, .incarnation = shard.members.incarnation(*slot)}, ids);
      return;
    }
    std::array<std::byte, 4096> buffer;
    const Bytes alive = alive_message(shard, *slot, buffer);
    if (builder.parts() > 0 && builder.size() + alive.size() + 2 * compound_part_overhead_bytes >
                                   packet_payload_bytes(shard)) {
      send_datagram(shard, requester.at, builder.finish(), false);
      builder = CompoundBuilder(shard.packet_scratch);
    }
    if (!may_send(shard)) return;
    builder.add(alive);
  });
  if (builder.parts() > 0) send_datagram(shard, requester.at, builder.finish(), false);
  // Wrong cookie: announce the ids again, with the cookie for the request's source address.
  if (ids.size() > extension_header_bytes) send_uncompressed(shard, requester.at, ids.written());
  spend_on_gossip(shard, shard.counters.bytes_out - bytes_before);
}

void request_member_updates(MembershipState& membership, Instant now) {
  ShardState& shard = membership.shard;
  const Instant again = now + shard.options.swim.probe_timeout / member_timeout_divisor;
  std::array<EventId, members_per_request> names;
  WantList::Announcer announcer;
  while (may_send(shard)) {
    const std::size_t count = membership.member_wants.take_due(now, again, announcer, names);
    if (count == 0) break;
    MessageBuffer buffer;
    Writer out(buffer);
    encode(announcer.cookie, MemberIWant{}, out);
    for (const EventId name : std::span(names).first(count)) {
      write_fields(MemberId{.name = to_number(name)}, out);
    }
    send_uncompressed(shard, announcer.at, out.written());
  }
  const Instant due = membership.member_wants.next_due();
  if (due != Instant::max())
    shard.wheel.arm(membership.timer(MembershipTimer::member_wants), std::max(due, now));
}

}  // namespace starling
