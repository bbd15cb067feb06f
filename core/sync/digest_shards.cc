#include "core/sync/digest_shards.h"

#include <algorithm>
#include <cstring>

#include "core/digest/range_window.h"
#include "core/digest/record_sender.h"
#include "core/digest/responder.h"
#include "core/state/route.h"
#include "core/state/send.h"
#include "core/state/shard_requests.h"
#include "core/sync/digest_sync.h"
#include "core/sync/left_sync.h"
#include "core/sync/shard_records.h"

namespace starling {

namespace {

// Each shard acknowledges two barriers in a row. It sends the first ack in the poll that did the
// work, before that poll's packets go out. The second ack comes from a later poll, so it proves
// that those packets have been sent.
constexpr std::uint64_t barrier_acks_per_shard = 2;

std::uint32_t owners_of_records(const ShardState& shard, const SyncRecords& message) {
  std::uint32_t shards = 0;
  SyncRecordReader records(message.records);
  for (SyncRecord record; records.next(record);) {
    shards |= bit_of(shard.buckets.owner(hash_name(record.name)));
  }
  return shards;
}

// Returns the shard that serves this page. Pages are assigned round-robin among `shards`.
ShardId owner_of_page(std::uint32_t shards, std::uint32_t page) {
  for (std::uint32_t before = page % static_cast<std::uint32_t>(std::popcount(shards)); before > 0;
       --before) {
    shards &= shards - 1;
  }
  return ShardId{static_cast<std::uint8_t>(std::countr_zero(shards))};
}

template <class Fn>
void for_each_other(const ShardState& shard, std::uint32_t shards, Fn&& fn) {
  for_each_shard(shards & other_shards(shard), fn);
}

// Sends a barrier to all other shards. A shard whose queue is full is not waited for.
void send_sync_barrier(ShardState& shard, DigestSyncState::Held& held, std::uint64_t number) {
  held.number = number;
  for_each_shard(other_shards(shard), [&](ShardId shard_id) {
    if (post(shard, shard_id, sync_messages::SyncBarrier{.number = number})) {
      held.missing |= bit_of(shard_id);
    }
  });
}

void release(SyncState& sync, Instant now, DigestSyncState::Held& held) {
  const DigestSyncState::Held done = std::exchange(held, {});
  if (done.outgoing) {
    sync.shard.counters.sync_bytes_out += done.message.size();
    return send_uncompressed(sync.shard, done.peer, done.message);
  }
  const Decoded<SyncMessage> message = decode_sync(Bytes(done.message).subspan(1));
  if (message) handle_sync_message(sync, now, done.peer, *message, done.message.size());
}

}  // namespace

std::uint32_t owners_of(const ShardState& shard, const BucketRange& range) {
  std::uint32_t shards = 0;
  for (std::uint32_t i = 0; i < range.buckets; ++i) {
    shards |=
        bit_of(shard.buckets.owner(Bucket{static_cast<std::uint16_t>(to_number(range.first) + i)}));
  }
  return shards;
}

bool pass_on(SyncState& sync, Instant now, const Endpoint& from, Bytes message,
             const SyncMessage& decoded) {
  ShardState& shard = sync.shard;
  const Exchange& exchange = sync.digest_sync->exchange;
  const bool for_our_exchange = decoded.header.from_responder;
  const bool expected = (exchange.running() && exchange.id() == decoded.header.exchange) ||
                        is_left_response(sync, decoded);
  if (for_our_exchange && !expected) {
    return true;  // late, or for an unknown exchange
  }
  if (const auto* finished = std::get_if<SyncFinished>(&decoded.body)) {
    if (for_our_exchange && finished->serial == 0) return false;  // response to the opening
    hold(sync, now, from, message, false);
    return true;
  }
  const sync_messages::SyncPart part{.from = from, .message = message};
  if (const auto* records = std::get_if<SyncRecords>(&decoded.body)) {
    for_each_other(shard, owners_of_records(shard, *records),
                   [&](ShardId shard_id) { post(shard, shard_id, part); });
    return false;
  }
  if (const auto* requested = std::get_if<SyncRangeRequest>(&decoded.body)) {
    const BucketRange range{Bucket{requested->first_bucket}, requested->buckets};
    if (ShardRecords(sync, now).digest().sum(range.first, range.buckets) == requested->sum) {
      return false;
    }
    const ShardId owner = owner_of_page(owners_of(shard, range), requested->page);
    if (owner == shard.id) return false;
    post(shard, owner, part);
    return true;
  }
  return false;
}

void hold(SyncState& sync, Instant now, const Endpoint& peer, Bytes message, bool outgoing) {
  DigestSyncState& digest_sync = *sync.digest_sync;
  // Unused entries have number 0, so they are picked first.
  DigestSyncState::Held& held =
      *std::ranges::min_element(digest_sync.held, {}, &DigestSyncState::Held::number);
  held = {.outgoing = outgoing, .peer = peer};
  std::ranges::copy(message.first(held.message.size()), held.message.begin());
  digest_sync.held_count += barrier_acks_per_shard;
  send_sync_barrier(sync.shard, held, digest_sync.held_count);
  if (held.missing == 0) release(sync, now, held);
}

std::span<const Symbol> request_rows_from_owners(ShardState& shard, std::span<Symbol> symbols,
                                                 const SyncHeader& header, const Endpoint& to) {
  std::uint32_t shards = 0;
  for (const Symbol symbol : symbols) shards |= bit_of(shard.buckets.owner(bucket_of(symbol)));
  // Build the message as if the peer had requested these rows.
  SyncHeader request_header = header;
  request_header.from_responder = !header.from_responder;
  for_each_other(shard, shards, [&](ShardId shard_id) {
    std::array<std::byte, sync_want_symbols_max * sync_symbol_bytes> buffer;
    std::array<std::byte, sync_buffer_bytes_min> message;
    Writer requested(buffer);
    const auto flush = [&] {
      Writer out(message);
      encode(request_header, SyncWant{.symbols = SyncSymbols(requested.written())}, out);
      CHECK(out.ok());
      post(shard, shard_id, sync_messages::SyncPart{.from = to, .message = out.written()});
      requested.rewind(0);
    };
    for (const Symbol symbol : symbols) {
      if (shard.buckets.owner(bucket_of(symbol)) != shard_id) continue;
      requested.u64(to_number(symbol));
      if (requested.space() == 0) flush();
    }
    if (requested.size() > 0) flush();
  });
  const auto others = std::ranges::remove_if(
      symbols, [&](Symbol symbol) { return shard.buckets.owner(bucket_of(symbol)) != shard.id; });
  return symbols.first(symbols.size() - others.size());
}

void request_unseen_rows(ShardState& shard, const BucketRange& range,
                         std::span<const std::uint32_t> fingerprints, const SyncHeader& header,
                         const Endpoint& to) {
  const sync_messages::SyncUnseen requested{
      .exchange = {.exchange = header.exchange, .cookie = header.cookie},
      .first = range.first,
      .buckets = range.buckets,
      .to = to,
      .fingerprints = std::as_bytes(fingerprints)};
  for_each_other(shard, owners_of(shard, range),
                 [&](ShardId shard_id) { post(shard, shard_id, requested); });
}

void handle_sync_part(SyncState& sync, Instant now, const sync_messages::SyncPart& request) {
  const Decoded<SyncMessage> message = decode_sync(request.message.subspan(1));
  if (!message || !sync.shard.digests) return;
  ShardRecords records(sync, now);
  respond_part(request.from, *message, DigestSyncState::space(sync.shard.options), records);
}

void send_unseen(SyncState& sync, Instant now, const sync_messages::SyncUnseen& request) {
  std::array<std::uint32_t, RangeSlot::fingerprints_max> buffer;
  const std::size_t count = std::min(request.fingerprints.size() / sizeof buffer[0], buffer.size());
  std::memcpy(buffer.data(), request.fingerprints.data(), count * sizeof buffer[0]);
  const std::span<const std::uint32_t> seen = std::span(buffer).first(count);

  ShardRecords records(sync, now);
  SyncOutbox out(records, request.to, DigestSyncState::space(sync.shard.options));
  RecordSender sender(out, request.exchange, 0);
  auto visit = [&](const MemberRecord& record) {
    if (!RangeWindow::has_seen(seen, record.hash)) sender.add(record);
    return true;
  };
  records.for_each_in_buckets(request.first, request.buckets, RecordVisitor(visit));
  sender.finish(false);
}

void on_sync_barrier_ack(SyncState& sync, Instant now, ShardId from, std::uint64_t number) {
  if (!sync.shard.digests) return;
  const auto held =
      std::ranges::find(sync.digest_sync->held, number, &DigestSyncState::Held::number);
  if (held == sync.digest_sync->held.end()) return;
  held->missing &= ~bit_of(from);
  if (held->missing != 0) return;
  if (number % barrier_acks_per_shard == 0) send_sync_barrier(sync.shard, *held, number + 1);
  if (held->missing == 0) release(sync, now, *held);
}

}  // namespace starling
