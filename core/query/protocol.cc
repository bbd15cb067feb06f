#include "core/query/protocol.h"

#include <algorithm>
#include <charconv>

#include "core/base/endpoint.h"
#include "core/serf/query_filter.h"
#include "core/state/broadcast.h"
#include "core/state/cookie.h"
#include "core/state/route.h"
#include "core/state/send.h"
#include "core/swim/rules.h"
#include "core/swim/scaling.h"

namespace starling {

namespace {

// Longer timeouts are capped, so that the deadline cannot overflow.
constexpr Duration timeout_max = std::chrono::hours(24 * 365);
// Older memberlist versions do not support relayed messages.
constexpr std::uint8_t relay_protocol_min = 5;
constexpr std::size_t relays_max = 255;
// Limit on random picks when choosing relays. As in PeerList::sample, it is enough even if only one
// member in a thousand qualifies.
constexpr std::uint64_t relay_samples_max = 16'384;
// The first repetition of a reply follows after a sixteenth of the remaining time, within these
// bounds. After the first few, every second one is sent in fragments.
constexpr Duration first_repeat_min = std::chrono::milliseconds(10),
                   first_repeat_max = std::chrono::milliseconds(200);
constexpr std::uint32_t whole_repeats = 2;
// An old query can be replayed, and can name any address.
constexpr Duration old_query_request_interval = std::chrono::milliseconds(20);
// Longer than a query needs to reach all cells. It only spares settled members a search per query.
constexpr Duration moved_time = std::chrono::minutes(1);

Duration timeout_of(std::int64_t nanoseconds) {
  return std::clamp(Duration(nanoseconds), Duration(-1), timeout_max);
}

// Formats a message such as "query exceeds limit of 1024 bytes" without allocating.
class LimitMessage {
 public:
  LimitMessage(std::string_view subject, std::size_t limit) {
    append(subject);
    append(" exceeds limit of ");
    const auto number = std::to_chars(text_.data() + size_, text_.data() + text_.size(), limit);
    size_ = static_cast<std::size_t>(number.ptr - text_.data());
    append(" bytes");
  }
  std::string_view text() const { return {text_.data(), size_}; }

 private:
  void append(std::string_view part) {
    size_ += part.copy(text_.data() + size_, text_.size() - size_);
  }
  std::array<char, 96> text_;
  std::size_t size_ = 0;
};

// Returns the hosted member that responds for the engine, or nullptr if none remains.
Hosted* first_member(ShardState& shard) {
  if (shard.hosted.end() > 0 && shard.hosted.at(0).used) return &shard.hosted.at(0);
  return shard.hosted.representative();
}

bool has_responded(const Hosted& member, std::uint64_t query) {
  return std::ranges::find(member.answered, query) != member.answered.end();
}

void record_responded(Hosted& member, std::uint64_t query) {
  std::ranges::rotate(member.answered, member.answered.end() - 1);
  member.answered.front() = query;
}

// ---- relays -------------------------------------------------------------------------------------

// Picks up to `requested` distinct random members that can relay. Returns the number found.
std::size_t sample_reply_relays(ShardState& shard, std::span<Slot> chosen, std::size_t requested) {
  const std::uint32_t peers = shard.peers.size();
  const std::uint64_t attempts =
      std::min<std::uint64_t>(std::uint64_t{3} * peers, relay_samples_max);
  requested = std::min(requested, chosen.size());
  std::size_t found = 0;
  for (std::uint64_t attempt = 0; attempt < attempts && found < requested; ++attempt) {
    const Slot slot = shard.peers.at(shard.rng.below(peers));
    const std::span<const Slot> before = chosen.first(found);
    if (shard.serf.status(slot) != MemberStatus::alive || shard.is_self(slot) ||
        shard.members.versions(slot).protocol_max < relay_protocol_min ||
        std::find(before.begin(), before.end(), slot) != before.end()) {
      continue;
    }
    chosen[found++] = slot;
  }
  return found;
}

void send_to_relays(ShardState& shard, Bytes message, std::size_t requested) {
  if (shard.out.full()) return void(shard.counters.packets_not_sent += requested);
  std::array<Slot, relays_max> chosen;
  const std::size_t count = sample_reply_relays(shard, chosen, requested);
  for (const Slot slot : std::span(chosen).first(count)) {
    send_user_message(shard, shard.members.endpoint(slot), message);
  }
}

void relay_over_all_shards(ShardState& shard, Bytes message, std::size_t requested) {
  const auto share = shard.view->distribute(&ShardView::live_others, shard.rng, requested);
  for (std::uint32_t i = 0; i < shard.shards; ++i) {
    const ShardId shard_id{static_cast<std::uint8_t>(i)};
    if (share[i] == 0) continue;
    if (shard_id == shard.id) {
      send_to_relays(shard, message, share[i]);
    } else {
      post(shard, shard_id,
           query_messages::ResponseRelays{.members = share[i], .message = message});
    }
  }
}

// The destination of a query's acks and responses.
struct QueryOriginator {
  Endpoint endpoint;
  std::string_view name;
  NameHash member{};  // the one at `endpoint`
  std::uint8_t relay_factor = 0;
  bool receipts = false;
  Instant deadline{};
};

QueryOriginator originator_of(const QueryState& queries, const AnswerableQuery& query) {
  return {query.origin,        queries.answerable.source(query),
          query.origin_member, query.relay_factor,
          query.receipts,      query.deadline};
}

// Sends a reply through the originator's `relay_factor` random members. Returns false, and relays
// nothing, if the reply with its relay header exceeds the size limit.
bool relay_reply(ShardState& shard, const QueryOriginator& originator, Bytes answer) {
  if (originator.relay_factor == 0) return true;
  if (shard.serf_total() < std::uint32_t{originator.relay_factor} + 1)
    return true;  // too few members
  Writer out(shard.packet_scratch);
  encode_relay_header({.address = originator.endpoint.address.bytes(),
                       .port = originator.endpoint.port,
                       .zone = {},
                       .node = originator.name,
                       .inner = {}},
                      out, SignedStyle::unsigned_form);
  out.put(answer);
  if (!out.ok() || out.size() > shard.options.serf.query_response_bytes_max) return false;
  if (shard.alone()) {
    send_to_relays(shard, out.written(), originator.relay_factor);
  } else {
    relay_over_all_shards(shard, out.written(), originator.relay_factor);
  }
  return true;
}

// ---- acks and responses -------------------------------------------------------------------------

// Applies a reply to one of this node's own queries without a packet. Returns false if the query is
// from another node.
bool deliver_reply_locally(QueryState& queries, Instant now, const QueryOriginator& originator,
                           const QueryResponse& answer) {
  ++queries.shard.counters.query_answers_sent;
  const Hosted* const self = first_member(queries.shard);
  if (self == nullptr || !same_endpoint(self->advertise, originator.endpoint)) return false;
  const OpenQuery* const own = queries.started.find(answer.time);
  if (own == nullptr || own->id != answer.id) return false;
  apply_query_response(queries, now, answer);
  return true;
}

// Sends replies to one originator, dozens per datagram. Uses the shard's scratch buffers until
// send() is called.
class ReplyBatch {
 public:
  ReplyBatch(QueryState& queries, Instant now, const QueryOriginator& to)
      : queries_(queries),
        now_(now),
        to_(to),
        for_serf_(queries.shard, to.endpoint),
        out_(queries.shard.user_scratch) {}

  // `message` is `reply` as a user message.
  void add(const QueryResponse& reply, Bytes message) {
    ShardState& shard = queries_.shard;
    if (deliver_reply_locally(queries_, now_, to_, reply)) return;
    if (!to_.receipts) return void(shard.counters.packets_not_sent += !for_serf_.add(message));
    if (out_.size() + message.size() > packet_payload_bytes(shard)) send();
    if (out_.size() == 0) encode({}, QueryReplies{id_ = shard.rng.below(UINT32_MAX), {}}, out_);
    put_sized(message.subspan(2), out_);
  }

  void send() {
    for_serf_.send();
    if (out_.size() == 0) return;
    ShardState& shard = queries_.shard;
    const bool sent = may_respond(shard);
    if (sent) send_to_peer(shard, to_.endpoint, out_.written());
    // The replies of a large cluster collide at the originator, so their repetitions must not.
    const Duration mean =
        std::clamp((to_.deadline - now_) / 16, first_repeat_min, first_repeat_max);
    const Duration interval = mean * (48 + id_ % 32) / 64;
    shard.counters.query_answers_abandoned +=
        !queries_.unacked.add({.id = id_,
                               .originator = to_.member,
                               .at = to_.endpoint,
                               .deadline = to_.deadline,
                               .interval = interval,
                               .due = sent ? now_ + interval : now_,
                               .message = out_.written()});
    shard.wheel.arm(queries_.repeat_timer(), queries_.unacked.next_due());
    out_ = Writer(shard.user_scratch);
  }

 private:
  QueryState& queries_;
  const Instant now_;
  const QueryOriginator& to_;
  PacketBatcher for_serf_;
  Writer out_;
  std::uint32_t id_ = 0;
};

// Sends one reply directly and through relays. Returns the result of relay_reply().
bool send_query_reply(QueryState& queries, Instant now, const QueryOriginator& to,
                      const QueryResponse& reply, Bytes message) {
  ReplyBatch direct(queries, now, to);
  direct.add(reply, message);
  direct.send();
  return relay_reply(queries.shard, to, message.subspan(1));
}

// One member's ack, encoded as a user message.
class AckMessage {
 public:
  AckMessage(LamportTime time, std::uint32_t id, std::string_view member)
      : response{.time = time, .id = id, .from = member, .flags = QueryResponse::flag_ack} {
    Writer out(buffer_);
    out.u8(static_cast<std::uint8_t>(MessageType::user));
    encode(response, out);
    CHECK(out.ok());
    bytes_ = out.size();
  }
  Bytes message() const { return Bytes(buffer_).first(bytes_); }
  Bytes serf_message() const { return message().subspan(1); }

  const QueryResponse response;

 private:
  std::array<std::byte, 1536> buffer_;  // fits a name of maximum length
  std::size_t bytes_ = 0;
};

// ---- received queries ---------------------------------------------------------------------------

// The hosted members that a query addresses.
struct Addressees {
  bool first = false;    // the query may address the first hosted member, which responds
  bool by_tags = false;  // the query addresses a hosted member if that member's tags match
};

Addressees acknowledge_all(QueryState& queries, Instant now, const Query& query,
                           const QueryOriginator& originator) {
  ShardState& shard = queries.shard;
  Addressees to;
  const Hosted* const first = first_member(shard);
  const bool acks = (query.flags & Query::flag_ack) != 0 && !originator.endpoint.address.empty();
  // A poll has a limited number of tx buffers, so the relayed copies are sent last.
  ReplyBatch direct(queries, now, originator);
  shard.hosted.for_each([&](Hosted& member) {
    const std::string_view name = shard.hosted.name(member);
    const FilterMatch match = evaluate_filters(query.filters, name);
    to.by_tags |= match == FilterMatch::by_tags;
    to.first |= match != FilterMatch::no && &member == first;
    if (!acks || match != FilterMatch::yes) return;
    const AckMessage ack(query.time, query.id, name);
    direct.add(ack.response, ack.message());
  });
  direct.send();
  if (!acks || originator.relay_factor == 0) return to;
  shard.hosted.for_each([&](Hosted& member) {
    const std::string_view name = shard.hosted.name(member);
    if (evaluate_filters(query.filters, name) != FilterMatch::yes) return;
    relay_reply(shard, originator, AckMessage(query.time, query.id, name).serf_message());
  });
  return to;
}

void report_query(ShardState& shard, Instant now, const Query& query, const AnswerableQuery& stored,
                  bool by_tags) {
  events::Query event{.number = stored.number,
                      .time = query.time,
                      .id = query.id,
                      .flags = query.flags & ~Query::flag_receipts,
                      .deadline = stored.deadline,
                      .requester = stored.origin,
                      .relayed = query.relay_factor != 0,
                      .from = query.source_node,
                      .name = query.name,
                      .payload = query.payload};
  if (by_tags) {
    event.filters = query.filters.raw();
    event.filter_count = static_cast<std::uint32_t>(query.filters.size());
  }
  if (!shard.report.send(now, event)) ++shard.counters.queries_lost;
}

void send_fetch(ShardState& shard, Instant now, const Endpoint& to, QueryFetch fetch) {
  fetch.uptime_ms =
      static_cast<std::uint64_t>((now - shard.created) / std::chrono::milliseconds(1));
  // A narrow path may be the reason why gossip has failed.
  send_extension(shard, to, cookie_for(shard, to.address), fetch, {.narrow = true});
}

}  // namespace

bool apply_query(QueryState& queries, Instant now, const Query& query, bool is_new) {
  ShardState& shard = queries.shard;
  const QueryOriginator originator{
      .endpoint = {IpAddress(query.address), query.port},
      .name = query.source_node,
      .member = query.bridge != 0 ? NameHash{query.bridge} : hash_name(query.source_node),
      .relay_factor = query.relay_factor,
      .receipts = shard.digests && (query.flags & Query::flag_receipts) != 0,
      .deadline = now + timeout_of(query.timeout_ns)};
  const QueryBuffer::Verdict verdict = shard.queries.accept(query.time, query.id, is_new);
  shard.counters.queries_forgotten += verdict == QueryBuffer::Verdict::forgotten;
  // The originator may have missed the queries that have advanced this node's clock.
  if (verdict == QueryBuffer::Verdict::too_old && originator.receipts &&
      !originator.endpoint.address.empty() && now >= queries.next_request) {
    queries.next_request = now + old_query_request_interval;
    send_fetch(shard, now, originator.endpoint,
               {QueryFetch::Stage::request, {}, query.time, query.id});
  }
  if (verdict != QueryBuffer::Verdict::fresh) return false;
  ++shard.counters.queries_seen;
  shard.report.trace(now, TraceKind::query_seen, {.name = query.name, .from = query.source_node},
                     shard.counters);
  const Addressees to = acknowledge_all(queries, now, query, originator);
  AnswerableQuery* const in_former_cell = now - moved_time < shard.cell_entered_at
                                              ? queries.answerable.find(query.id, query.source_node)
                                              : nullptr;
  if (in_former_cell != nullptr) {  // a pending response goes to the new cell
    in_former_cell->time = query.time;
    in_former_cell->origin = originator.endpoint;
    in_former_cell->origin_member = originator.member;
  } else if (to.first || to.by_tags) {
    // The application evaluates tag filters, so it needs the query even if only another hosted
    // member may match.
    const AnswerableQuery& stored = queries.answerable.add(now,
                                                           {.time = query.time,
                                                            .id = query.id,
                                                            .origin = originator.endpoint,
                                                            .origin_member = originator.member,
                                                            .deadline = originator.deadline,
                                                            .relay_factor = query.relay_factor,
                                                            .filtered = query.filters.size() > 0,
                                                            .receipts = originator.receipts},
                                                           query.source_node);
    report_query(shard, now, query, stored, to.by_tags);
  } else {
    shard.report.trace(now, TraceKind::query_for_others, {.name = query.name}, shard.counters);
  }
  return (query.flags & Query::flag_no_broadcast) == 0;
}

void respond_to_query(QueryState& queries, Instant now, std::uint64_t request_id,
                      const commands::Respond& command) {
  ShardState& shard = queries.shard;
  const auto refuse = [&](CommandResult result, std::string_view text = {}) {
    shard.report.done(now, request_id, result, shard.options.serf.query_response_bytes_max,
                      text.empty() ? to_text(result) : text);
  };
  AnswerableQuery* const query = queries.answerable.find(command.query);
  Hosted* const self = command.name.empty() ? first_member(shard) : shard.hosted.find(command.name);
  if (query == nullptr && queries.answerable.may_be_evicted(now, command.query)) {
    ++shard.counters.query_responses_refused;
    return refuse(CommandResult::too_late,
                  "later queries have displaced this one; send fewer, or shorten their timeout");
  }
  if (query == nullptr) return refuse(CommandResult::too_late);
  if (self == nullptr) return refuse(CommandResult::not_hosted);
  // The engine does not record which other hosted members matched the filters.
  const bool first = self == first_member(shard);
  if (!first && query->filtered) {
    return refuse(CommandResult::refused,
                  "only the first hosted member can respond to a filtered query");
  }
  const std::size_t limit = shard.options.serf.query_response_bytes_max;
  const LimitMessage too_long("response", limit);
  if (command.payload.size() > limit) return refuse(CommandResult::too_large, too_long.text());
  const QueryResponse response{.time = query->time,
                               .id = query->id,
                               .from = shard.hosted.name(*self),
                               .flags = 0,
                               .payload = command.payload};
  std::array<std::byte, 36'864> buffer;  // the maximum response limit plus a name
  Writer out(buffer);
  out.u8(static_cast<std::uint8_t>(MessageType::user));
  encode(response, out);
  if (!out.ok() || out.size() - 1 > limit) {
    return refuse(CommandResult::too_large, too_long.text());
  }
  if (first ? query->answered : has_responded(*self, query->number)) {
    return refuse(CommandResult::already_responded);
  }
  if (now > query->deadline) return refuse(CommandResult::too_late);
  if (first) {
    query->answered = true;
  } else {
    record_responded(*self, query->number);
  }
  if (query->origin.address.empty()) {
    return refuse(CommandResult::refused, "query has no reply address");
  }
  if (!send_query_reply(queries, now, originator_of(queries, *query), response, out.written())) {
    return refuse(CommandResult::too_large, LimitMessage("relayed response", limit).text());
  }
  shard.report.done(now, request_id, CommandResult::ok);
}

void acknowledge_query(QueryState& queries, Instant now, std::uint64_t request_id,
                       const commands::Acknowledge& command) {
  ShardState& shard = queries.shard;
  const AnswerableQuery* const query = queries.answerable.find(command.query);
  if (query == nullptr) return shard.report.done(now, request_id, CommandResult::too_late);
  if (shard.hosted.find(command.name) == nullptr) {
    return shard.report.done(now, request_id, CommandResult::not_hosted);
  }
  if (!query->origin.address.empty()) {
    const AckMessage ack(query->time, query->id, command.name);
    send_query_reply(queries, now, originator_of(queries, *query), ack.response, ack.message());
  }
  shard.report.done(now, request_id, CommandResult::ok);
}

void repeat_replies(QueryState& queries, Instant now) {
  ShardState& shard = queries.shard;
  while (!shard.out.full()) {
    const UnackedReplies::Entry* const entry = queries.unacked.take_due(now);
    if (entry == nullptr) break;
    const query_messages::RepeatedReplies replies{
        entry->originator, entry->at, entry->repeats > whole_repeats && entry->repeats % 2 == 1,
        entry->message};
    if (shard.owns(entry->originator)) {
      send_repeated_replies(shard, replies);
    } else {
      post(shard, shard.buckets.owner(entry->originator), replies);
    }
  }
  if (const Instant due = queries.unacked.next_due(); due != Instant::max())
    shard.wheel.arm(queries.repeat_timer(), std::max(due, now + std::chrono::milliseconds(1)));
}

// A forged query can name any address, which must not receive more than one reply.
void send_repeated_replies(ShardState& shard, const query_messages::RepeatedReplies& replies) {
  const std::optional<Slot> slot = shard.members.find(replies.originator);
  if (!slot || !is_exposed(shard.members.state(*slot)) ||
      !speaks_extensions(shard.members.versions(*slot)) ||
      !same_endpoint(shard.members.endpoint(*slot), replies.at))
    return;
  ++shard.counters.query_answers_repeated;
  send_to_peer(shard, replies.at, replies.message, {.narrow = replies.narrow});
}

void apply_reply_receipt(QueryState& queries, Instant now, const ReplyReceipt& receipt) {
  if (const auto* const reply = queries.unacked.confirm(now, receipt.id))
    queries.shard.view->transfers.record(now, reply->at);
}

void apply_query_fetch(QueryState& queries, Instant now, const Endpoint& from, SyncCookie cookie,
                       const QueryFetch& fetch) {
  using Stage = QueryFetch::Stage;
  ShardState& shard = queries.shard;
  if (shard.options.plain_memberlist()) return void(++shard.counters.messages_dropped);
  const bool proven = fetch.echoed_cookie == cookie_for(shard, from.address);
  const auto respond = [&](Stage stage, Bytes query = {}) {
    send_fetch(shard, now, from, {stage, cookie, fetch.time, fetch.id, 0, query});
  };
  if (fetch.stage == Stage::offer) {
    if (!shard.queries.contains(fetch.time, fetch.id)) respond(Stage::request);
  } else if (fetch.stage == Stage::request) {
    const OpenQuery* const own = queries.started.find(fetch.time);
    if (own == nullptr || own->id != fetch.id || own->started_at <= shard.cell_entered_at ||
        std::cmp_greater_equal((now - own->started_at) / std::chrono::milliseconds(1),
                               fetch.uptime_ms))
      return;
    if (proven) return respond(Stage::query, own->message.subspan(1));
    if (fetch.echoed_cookie == SyncCookie{}) respond(Stage::offer);
  } else if (proven) {
    shard.decode_scratch.reset();
    const Decoded<Query> query = decode_query(fetch.query, shard.decode_scratch);
    shard.counters.messages_dropped += !query;
    if (query) apply_query(queries, now, *query, true);
  }
}

void offer_query(QueryState& queries, Instant now, std::uint64_t request_id,
                 const commands::OfferQuery& command) {
  const OpenQuery* const query = queries.started.find_by_request_id(command.query_request_id);
  if (query != nullptr && queries.shard.digests && !command.at.address.empty())
    send_fetch(queries.shard, now, command.at, {.time = query->time, .id = query->id});
  queries.shard.report.done(now, request_id, CommandResult::ok);
}

// ---- queries started by this node ---------------------------------------------------------------

Duration default_query_timeout(const ShardState& shard) {
  const std::uint32_t others = shard.alone() ? shard.live_others : shard.view->live_others();
  return shard.options.swim.gossip_interval *
         retransmit_limit(shard.options.serf.query_timeout_mult, others + shard.hosted.size());
}

void start_query(QueryState& queries, Instant now, std::uint64_t request_id,
                 const commands::Query& command) {
  ShardState& shard = queries.shard;
  const Hosted* const self = first_member(shard);
  if (self == nullptr) return shard.report.done(now, request_id, CommandResult::not_alive);
  const std::size_t slot_bytes = started_query_bytes_max(shard.options);
  const std::size_t limit =
      std::clamp<std::size_t>(command.sender.empty() ? 0 : shard.query_queue.message_bytes_max(),
                              shard.options.serf.query_bytes_max, slot_bytes);
  const Duration timeout = command.timeout.count() > 0 ? std::min(command.timeout, timeout_max)
                                                       : default_query_timeout(shard);
  const std::string_view own_name = shard.hosted.name(*self);
  Query query{.time = shard.queries.time(),
              .id = command.id != 0 ? command.id : shard.rng.below(1u << 31),
              .address = self->advertise.address.bytes(),
              .port = self->advertise.port,
              .source_node = command.sender.empty() ? own_name : command.sender,
              .filters = BytesList(command.filters, command.filter_count),
              .flags = command.flags | (command.want_acks ? Query::flag_ack : 0) |
                       (shard.digests ? Query::flag_receipts : 0),
              .relay_factor = command.relay_factor,
              .timeout_ns = timeout.count(),
              .name = command.name,
              .payload = command.payload,
              .bridge = command.sender.empty() ? 0 : to_number(hash_name(own_name))};
  Writer out(shard.packet_scratch);
  encode(query, out, SignedStyle::unsigned_form);
  // The sender has checked the size without that field, which only serves to repeat lost replies.
  if (out.size() > limit && std::exchange(query.bridge, 0) != 0) {
    out = Writer(shard.packet_scratch);
    encode(query, out, SignedStyle::unsigned_form);
  }
  if (!out.ok() || out.size() > limit) {
    return shard.report.done(now, request_id, CommandResult::too_large, limit,
                             LimitMessage("query", limit).text());
  }
  OpenQuery* const open = queries.started.open({.want_acks = command.want_acks,
                                                .id = query.id,
                                                .time = query.time,
                                                .request_id = request_id,
                                                .deadline = now + timeout,
                                                .started_at = now});
  if (open == nullptr) {
    return shard.report.done(now, request_id, CommandResult::no_capacity,
                             shard.options.capacity.open_queries_max, "too many queries are open");
  }
  ++shard.counters.queries_asked;
  Writer copy(queries.messages.subspan(open->index * slot_bytes, slot_bytes));
  copy.put(out.written());
  open->message = copy.written();
  shard.wheel.arm(queries.timer(open->index), open->deadline);
  broadcast_serf(shard, SerfQueue::queries, out.written());
  // Report completion before the first reply, which may come from this node.
  shard.report.done(now, request_id, CommandResult::ok);
  apply_query(queries, now, query);
}

namespace {

void report_unmatched_reply(ShardState& shard, Instant now, const QueryResponse& response,
                            std::string_view why) {
  ++shard.counters.query_answers_unmatched;
  shard.report.trace(now, TraceKind::reply_unmatched,
                     {.from = response.from, .number = to_number(response.time), .text = why},
                     shard.counters);
}

}  // namespace

bool apply_query_response(QueryState& queries, Instant now, const QueryResponse& response) {
  ShardState& shard = queries.shard;
  shard.report.trace(now, TraceKind::reply_received, {.from = response.from}, shard.counters);
  OpenQuery* const query = queries.started.find(response.time);
  if (query == nullptr || query->id != response.id) {
    report_unmatched_reply(
        shard, now, response,
        query == nullptr ? "reply for non-running query" : "query reply ID mismatch");
    return true;
  }
  if (now > query->deadline) return true;
  const bool is_ack = (response.flags & QueryResponse::flag_ack) != 0;
  if (is_ack && !query->want_acks) return true;
  const ReplyKind kind = is_ack ? ReplyKind::ack : ReplyKind::response;
  switch (queries.started.add_reply(*query, kind, hash_name(response.from))) {
    case OpenQueries::Verdict::duplicate:
      ++(is_ack ? shard.counters.query_acks_duplicate : shard.counters.query_responses_duplicate);
      return true;
    case OpenQueries::Verdict::no_space:
      ++shard.counters.query_answers_lost;
      return query->ended;
    case OpenQueries::Verdict::fresh:
      break;
  }
  if (query->ended) return true;
  const bool kept =
      is_ack ? shard.report.offer(now, events::QueryAck{query->request_id, response.from})
             : shard.report.offer(
                   now, events::QueryResponse{query->request_id, response.from, response.payload});
  (is_ack ? shard.counters.query_acks : shard.counters.query_responses) += kept;
  shard.counters.query_answers_lost += !kept;
  if (!kept) queries.started.forget_reply(*query);
  return kept;
}

void apply_query_replies(QueryState& queries, Instant now, const Endpoint& from,
                         const QueryReplies& message) {
  ShardState& shard = queries.shard;
  bool kept = true;
  message.replies.for_each([&](Bytes body) {
    ++shard.counters.serf_messages_in;
    shard.counters.serf_message_bytes_in += 1 + body.size();
    shard.decode_scratch.reset();
    const Decoded<QueryResponse> reply = decode_query_response(body, shard.decode_scratch);
    shard.counters.messages_dropped += !reply;
    kept &= reply && apply_query_response(queries, now, *reply);
  });
  if (kept) send_extension(shard, from, {}, ReplyReceipt{message.id});
}

void query_due(QueryState& queries, Instant now, std::uint32_t index) {
  OpenQuery& query = queries.started.at(index);
  if (!query.used) return;
  if (!query.ended) queries.shard.report.answer(now, events::QueryDone{query.request_id});
  if (now >= query.deadline) return queries.started.close(query);
  query.ended = true;
  queries.shard.wheel.arm(queries.timer(index), query.deadline);
}

void end_query(QueryState& queries, Instant now, std::uint64_t request_id,
               const commands::EndQuery& command) {
  const OpenQuery* const query = queries.started.find_by_request_id(command.query_request_id);
  if (query != nullptr && !query->ended) queries.shard.wheel.arm(queries.timer(query->index), now);
  queries.shard.report.done(now, request_id, CommandResult::ok);
}

void apply_relay(ShardState& shard, Instant now, const Relay& relay) {
  const Endpoint to{IpAddress(relay.address), static_cast<std::uint16_t>(relay.port)};
  const bool sendable = relay.port > 0 && relay.port <= 65535 && !relay.inner.empty() &&
                        relay.inner.size() <= shard.options.swim.udp_bytes_max();
  if (to.address.empty() || !sendable) {
    ++shard.counters.messages_dropped;
    return shard.report.trace(
        now, TraceKind::message_dropped,
        {.endpoint = to,
         .error = {.layer = "relay", .field = "DestAddr", .fault = WireFault::malformed}},
        shard.counters);
  }
  ++shard.counters.query_answers_relayed;
  shard.report.trace(now, TraceKind::reply_relayed, {.endpoint = to}, shard.counters);
  send_user_message(shard, to, relay.inner);
}

void send_reply_relays(ShardState& shard, const query_messages::ResponseRelays& message) {
  send_to_relays(shard, message.message, message.members);
}

}  // namespace starling
