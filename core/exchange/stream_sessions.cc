#include "core/exchange/stream_sessions.h"

#include <algorithm>
#include <cerrno>

#include "core/base/source.h"
#include "core/exchange/digest_sync.h"
#include "core/exchange/local_state.h"
#include "core/exchange/local_state_gather.h"
#include "core/exchange/merge.h"
#include "core/exchange/stream_admission.h"
#include "core/members/status.h"
#include "core/node/route.h"
#include "core/node/shard_requests.h"
#include "core/swim/scaling.h"

namespace starling {

namespace {

void arm_deadline(ShardState& shard, Session& session, Instant due) {
  session.due = due;
  shard.wheel.arm(shard.session_timer(shard.sessions.index_of(session)), due);
}

// Releases a session. `op` is the operation that ends its stream, if one is needed.
void end(ShardState& shard, Session& session, std::optional<StreamOp::Kind> op) {
  shard.wheel.cancel(shard.session_timer(shard.sessions.index_of(session)));
  if (op) shard.out.stream({.kind = *op, .stream = session.id, .to = {}, .bytes = {}});
  shard.sessions.release(session);
}

void write(ShardState& shard, Session& session, Bytes bytes) {
  session.writing = true;
  ++shard.counters.stream_messages_out;
  shard.counters.stream_bytes_out += bytes.size();
  shard.out.stream(
      {.kind = StreamOp::Kind::write, .stream = session.id, .to = session.peer, .bytes = bytes});
}

// Encodes the stream envelope of `message` into `buffer`. Returns an empty span if it does not fit.
Bytes encode_envelope(ShardState& shard, Bytes message, bool dialed, MutableBytes buffer) {
  const Nonce nonce = shard.next_nonce();
  const std::size_t bytes = shard.envelope_encoder.stream(
      message, dialed, shard.options.capacity.stream_compress_bytes_max, shard.policy, shard.cipher,
      nonce, shard.sessions.compress_buffer(), buffer);
  return Bytes(buffer).first(bytes);
}

template <class Message>
Bytes encode_small_message(ShardState& shard, Session& session, const Message& message,
                           bool dialed) {
  std::array<std::byte, 2048> plain;
  Writer out(plain);
  encode(message, out);
  if (!out.ok()) return {};
  return encode_envelope(shard, out.written(), dialed, session.small);
}

// Encodes the local state and its envelope into a pooled buffer. Empty if it does not fit.
Bytes encode_local_state(ShardState& shard, Session& session, const LocalStateOptions& contents,
                         bool dialed) {
  const MutableBytes buffer = shard.sessions.lend_local_state(session);
  if (buffer.empty()) return {};
  const Bytes message = build_push_pull(shard, contents, buffer, shard.sessions.message_buffer());
  if (message.empty()) return {};
  return encode_envelope(shard, message, dialed, buffer);
}

void count_ended_push_pull(ShardState& shard, Instant now, const Session& session) {
  ++shard.counters.push_pulls_ended;
  shard.counters.push_pull_nanoseconds +=
      static_cast<std::uint64_t>((now - session.started).count());
}

struct Failure {
  CommandResult result = CommandResult::refused;
  std::uint64_t number = 0;
  std::string_view text = {};
  WireError error = {};
  std::string_view label = {};  // for a label error, the label that was received
};

// Ends a session with an error.
void fail(ShardState& shard, Instant now, Session& session, const Failure& failure,
          std::optional<StreamOp::Kind> op) {
  ++shard.counters.streams_failed;
  const std::string_view text = failure.text.empty() ? to_text(failure.result) : failure.text;
  shard.report.trace(now, TraceKind::stream_failed,
                     {.name = failure.label,
                      .endpoint = session.peer,
                      .number = failure.number,
                      .text = text,
                      .error = failure.error},
                     shard.counters);
  if (session.kind == Session::Kind::push_pull) {
    count_ended_push_pull(shard, now, session);
    shard.report.done(now, session.dial.request_id, failure.result, failure.number, failure.text,
                      failure.error);
  }
  end(shard, session, op);
}

// Many members join at once when a fleet starts. A session that waits for a local state buffer
// counts toward its source's share, like one whose request is incomplete.
void wait_for_local_state(ShardState& shard, Instant now, Session& session) {
  session.local_state_requested = true;
  if (session.kind == Session::Kind::inbound && session.source == 0) {
    shard.sessions.begin_waiting(session, source_of(session.peer.address));
  }
  shard.wheel.arm(shard.session_timer(shard.sessions.index_of(session)),
                  next_local_state_attempt(shard, now, session));
}

// Writes the current local state, combined with the parts gathered from the other shards.
void write_state(ShardState& shard, Instant now, Session& session) {
  if (!has_local_state_for(shard, session)) return wait_for_local_state(shard, now, session);
  shard.sessions.end_waiting(session);
  const bool dialed = session.kind == Session::Kind::push_pull;
  const bool starling_peer = !dialed && session.header.digests && shard.sync.has_value();
  const LocalStateOptions contents{
      .join = dialed ? session.dial.join : session.header.join,
      .events_only = dialed ? session.dial.events_only : starling_peer && session.header.nodes == 0,
      // The parts gathered from other shards are never partial.
      .partial = shard.alone() && (dialed ? session.dial.partial : starling_peer),
      .now = now};
  const Bytes bytes = encode_local_state(shard, session, contents, dialed);
  if (!bytes.empty()) {
    if (!dialed) arm_deadline(shard, session, now + shard.options.swim.stream_timeout);
    return write(shard, session, bytes);
  }
  if (!dialed) return end(shard, session, StreamOp::Kind::finish);
  fail(shard, now, session,
       {.result = CommandResult::no_capacity, .text = "local state exceeds the stream size limit"},
       StreamOp::Kind::close);
}

// Writes the local state once every shard has delivered its part.
void request_local_state(ShardState& shard, Instant now, Session& session) {
  if (!has_local_state_for(shard, session)) return wait_for_local_state(shard, now, session);
  if (!start_gathering(shard, now)) return write_state(shard, now, session);
  session.awaits_state_parts = true;
}

// A shard's response that takes longer than this would overlap with the next request.
constexpr Duration peer_request_timeout = std::chrono::seconds(1);
template <PeerUse use>
void request_random_peer(ShardState& shard, ShardId shard_id, std::uint64_t number) {
  post(shard, shard_id, shard_messages::PeerRequest{.request = number, .use = use});
}

template <class Visit>
void for_each_session(ShardState& shard, Visit&& visit) {
  for (Session& session : shard.sessions.constructed()) {
    if (session.kind != Session::Kind::unused) visit(session);
  }
}

void end_overdue(ShardState& shard, Instant now, Session& session) {
  fail(shard, now, session,
       {.result = CommandResult::timed_out,
        .text = "stream evicted: too slow while stream capacity is low"},
       StreamOp::Kind::close);
}

void arm_admission_check(ShardState& shard, Instant now, const Session& session) {
  shard.wheel.arm(shard.session_timer(shard.sessions.index_of(session)),
                  next_admission_check(shard, now, session));
}

void accept(ShardState& shard, Instant now, const StreamEvent& event) {
  const IpAddress source = source_of(event.peer.address);
  if (Session* victim = eviction_victim(shard, now, source)) end_overdue(shard, now, *victim);
  Session* session = shard.sessions.acquire(Session::Kind::inbound);
  if (session == nullptr) {
    ++shard.counters.streams_refused;
    shard.out.stream(
        {.kind = StreamOp::Kind::close, .stream = event.stream, .to = {}, .bytes = {}});
    return;
  }
  ++shard.counters.streams_accepted;
  session->id = event.stream;
  session->peer = event.peer;
  session->due = now + shard.options.swim.stream_timeout;
  session->last_progress = now;
  session->bytes_since_progress = 0;
  shard.sessions.begin_waiting(*session, source);
  arm_admission_check(shard, now, *session);
}

// Called when the request is complete or invalid. Only the response follows.
void begin_response(ShardState& shard, Session& session) {
  shard.sessions.end_waiting(session);
  session.answered = true;
}

void connected(ShardState& shard, Instant now, Session& session) {
  if (session.kind == Session::Kind::ping) {
    const Bytes ping = Bytes(session.ping_text).first(session.ping_bytes);
    const Bytes bytes = encode_envelope(shard, ping, true, session.small);
    if (bytes.empty()) return end(shard, session, StreamOp::Kind::close);
    return write(shard, session, bytes);
  }
  arm_deadline(shard, session, now + shard.options.swim.stream_timeout);
  request_local_state(shard, now, session);
}

void report_refused_merge(ShardState& shard, Instant now, const Session& session) {
  ++shard.counters.push_pulls_refused;
  shard.report.trace(now, TraceKind::push_pull_refused,
                     {.endpoint = session.peer, .text = to_text(CommandResult::versions)},
                     shard.counters);
}

// Handles a complete inbound request: responds, or ends the stream.
void serve(ShardState& shard, Instant now, Session& session) {
  begin_response(shard, session);
  if (session.message == Session::Message::liveness) {
    const bool taken = shard.listener->on_liveness_hello(session);
    return end(shard, session, taken ? std::nullopt : std::optional(StreamOp::Kind::close));
  }
  Bytes answer;
  if (session.message == Session::Message::push_pull) {
    if (session.merge_refused) report_refused_merge(shard, now, session);
    ++shard.counters.push_pulls_served;
    shard.report.trace(now, TraceKind::push_pull_served,
                       {.endpoint = session.peer, .number = session.nodes_merged}, shard.counters);
    return request_local_state(shard, now, session);
  } else if (session.message == Session::Message::ping) {
    answer = encode_small_message(shard, session,
                                  Ack{.sequence = session.ping_sequence, .payload = {}}, false);
  }
  if (answer.empty()) return end(shard, session, StreamOp::Kind::finish);
  arm_deadline(shard, session, now + shard.options.swim.stream_timeout);
  write(shard, session, answer);
}

// Handles the peer's complete response to this node's request.
void conclude(ShardState& shard, Instant now, Session& session) {
  if (session.kind == Session::Kind::ping) {
    if (session.message == Session::Message::ack)
      shard.listener->on_stream_ping_acked(now, session.ping_sequence);
    return end(shard, session, StreamOp::Kind::close);
  }
  if (session.message == Session::Message::error) {
    const std::string_view text(session.error_text.data(), session.error_bytes);
    return fail(shard, now, session, {.result = CommandResult::peer_error, .text = text},
                StreamOp::Kind::close);
  }
  if (session.message != Session::Message::push_pull) {
    return fail(
        shard, now, session,
        {.result = CommandResult::bad_response, .text = "response is not a push/pull message"},
        StreamOp::Kind::close);
  }
  if (session.merge_refused) {
    report_refused_merge(shard, now, session);
    return fail(shard, now, session, {.result = CommandResult::versions}, StreamOp::Kind::close);
  }
  ++shard.counters.push_pulls_succeeded;
  count_ended_push_pull(shard, now, session);
  shard.report.trace(now, TraceKind::push_pull_sent,
                     {.endpoint = session.peer, .number = session.nodes_merged}, shard.counters);
  if (session.dial.announce) announce_joins(shard, now);
  // Starling peers send only part of a large table, and digests transfer the rest. The local table
  // may currently hold nothing more than that part.
  const std::int64_t nodes = std::max<std::int64_t>(session.header.nodes, shard.nodes());
  if (session.header.digests && session.header.nodes > 0 && nodes >= partial_nodes_max) {
    continue_with_digests(shard, now, session.peer);
  }
  shard.report.done(now, session.dial.request_id, CommandResult::ok);
  end(shard, session, StreamOp::Kind::close);
}

void input_failed(ShardState& shard, Instant now, Session& session, const WireError& error) {
  const bool answer = session.kind == Session::Kind::inbound && !session.answered &&
                      session.inbound.needs_error_response();
  if (!answer) {
    const bool label = std::string_view(error.layer) == "label";
    return fail(shard, now, session,
                {.result = CommandResult::bad_response,
                 .error = error,
                 .label = label ? session.inbound.refused_label() : ""},
                StreamOp::Kind::close);
  }
  ++shard.counters.streams_failed;
  shard.report.trace(now, TraceKind::stream_failed, {.endpoint = session.peer, .error = error},
                     shard.counters);
  begin_response(shard, session);
  const std::string_view text = encryption_error_text(error);
  const Bytes bytes = encode_small_message(
      shard, session, ErrorMessage{.text = text.empty() ? to_text(error.fault) : text}, false);
  if (bytes.empty()) return end(shard, session, StreamOp::Kind::close);
  write(shard, session, bytes);
}

void readable(ShardState& shard, Instant now, Session& session, Bytes bytes) {
  if (session.answered) return;  // ignore data after the request
  record_stream_activity(session, now, bytes);
  while (Session* victim = frame_eviction_victim(shard, now, session, bytes.size())) {
    const bool itself = victim == &session;
    end_overdue(shard, now, *victim);
    if (itself) return;
  }
  MergeSink sink(shard, now, session);
  const Decoded<InboundStream::Progress> progress = session.inbound.feed(bytes, sink);
  if (progress != InboundStream::Progress::more) shard.sessions.record_ended_frame();
  if (!progress) return input_failed(shard, now, session, progress.error());
  switch (*progress) {
    case InboundStream::Progress::more:
      return;
    case InboundStream::Progress::refused:
      return fail(shard, now, session,
                  {.result = CommandResult::bad_response,
                   .text = "message is unexpected or addressed to another member"},
                  StreamOp::Kind::close);
    case InboundStream::Progress::done:
      if (session.kind == Session::Kind::inbound) return serve(shard, now, session);
      return conclude(shard, now, session);
  }
}

void ended(ShardState& shard, Instant now, Session& session) {
  if (session.answered) return;  // the response may still be in flight
  const Decoded<InboundStream::Progress> progress = session.inbound.finish();
  if (session.kind == Session::Kind::inbound) {
    if (progress) return end(shard, session, StreamOp::Kind::close);
    return fail(shard, now, session,
                {.result = CommandResult::bad_response, .error = progress.error()},
                StreamOp::Kind::close);
  }
  const WireError error =
      progress ? WireError{"stream", "", WireFault::truncated, 0} : progress.error();
  if (session.kind == Session::Kind::ping) return end(shard, session, StreamOp::Kind::close);
  fail(shard, now, session,
       {.result = CommandResult::bad_response,
        .text = "peer closed the stream before responding",
        .error = error},
       StreamOp::Kind::close);
}

void written(ShardState& shard, Instant now, Session& session) {
  session.writing = false;
  // Release the buffer now, so that two nodes that dial each other cannot deadlock.
  shard.sessions.return_local_state(session);
  if (session.answered) return end(shard, session, StreamOp::Kind::finish);
  if (session.kind == Session::Kind::push_pull) {
    arm_deadline(shard, session, now + shard.options.swim.stream_timeout);
  }
}

// Opens a stream to `peer`. Returns nullptr if no session is free.
Session* dial(ShardState& shard, Session::Kind kind, const Endpoint& peer) {
  Session* session = shard.sessions.acquire(kind);
  if (session == nullptr) {
    ++shard.counters.streams_refused;
    return nullptr;
  }
  ++shard.counters.streams_dialled;
  session->id = shard.sessions.next_dial_id();
  session->peer = peer;
  shard.out.stream(
      {.kind = StreamOp::Kind::connect, .stream = session->id, .to = peer, .bytes = {}});
  return session;
}

}  // namespace

void apply_stream_event(ShardState& shard, Instant now, const StreamEvent& event) {
  if (event.kind == StreamEvent::Kind::accepted) return accept(shard, now, event);
  Session* session = shard.sessions.find(event.stream);
  if (session == nullptr) return;
  switch (event.kind) {
    case StreamEvent::Kind::accepted:
      return;
    case StreamEvent::Kind::connected:
      return connected(shard, now, *session);
    case StreamEvent::Kind::readable:
      return readable(shard, now, *session, event.bytes);
    case StreamEvent::Kind::written:
      return written(shard, now, *session);
    case StreamEvent::Kind::closed:
      return ended(shard, now, *session);
    case StreamEvent::Kind::failed: {
      const auto number = static_cast<std::uint64_t>(event.error_number);
      if (session->kind == Session::Kind::ping) return end(shard, *session, std::nullopt);
      return fail(shard, now, *session, {.result = CommandResult::refused, .number = number},
                  std::nullopt);
    }
  }
}

void session_due(ShardState& shard, Instant now, std::uint32_t index) {
  Session& session = shard.sessions.at(index);
  if (session.kind == Session::Kind::unused) return;
  if (session.kind == Session::Kind::ping) return end(shard, session, StreamOp::Kind::close);
  if (now < session.due) {
    if (session.source == 0) {
      shard.wheel.arm(shard.session_timer(index), session.due);
    } else if (overdue(shard, now, session)) {
      return end_overdue(shard, now, session);
    } else {
      arm_admission_check(shard, now, session);
    }
    if (std::exchange(session.local_state_requested, false))
      request_local_state(shard, now, session);
    return;
  }
  fail(shard, now, session, {.result = CommandResult::timed_out, .number = ETIMEDOUT},
       StreamOp::Kind::close);
}

void dial_push_pull(ShardState& shard, Instant now, const Endpoint& peer,
                    const DialOptions& options) {
  if (!shard.options.swim.streams) {
    // Use digests instead, except for events: id lists repair those, and digests would loop here.
    return options.events_only ? void() : continue_with_digests(shard, now, peer);
  }
  Session* session = dial(shard, Session::Kind::push_pull, peer);
  if (session == nullptr) {
    return shard.report.done(now, options.request_id, CommandResult::no_capacity, 0,
                             "all stream sessions are in use");
  }
  session->dial = options;
  session->started = now;
  arm_deadline(shard, *session, now + shard.options.swim.stream_timeout);
}

bool dial_ping(ShardState& shard, Instant now, const Endpoint& target, const StreamPing& ping) {
  if (!shard.options.swim.streams) return false;
  if (ping.deadline <= now || ping.message.size() > sizeof(Session::ping_text)) return false;
  if (Session* victim = ping_eviction_victim(shard)) end_overdue(shard, now, *victim);
  Session* session = dial(shard, Session::Kind::ping, target);
  if (session == nullptr) return false;
  ++shard.counters.stream_pings_sent;
  session->ping_sequence = ping.sequence;
  session->ping_bytes = ping.message.size();
  std::ranges::copy(ping.message, session->ping_text.begin());
  arm_deadline(shard, *session, ping.deadline);
  return true;
}

void state_gathered(ShardState& shard, Instant now) {
  for_each_session(shard, [&](Session& session) {
    if (!session.awaits_state_parts) return;
    session.awaits_state_parts = false;
    write_state(shard, now, session);
  });
}

void push_pull_tick(ShardState& shard, Instant now) {
  shard.wheel.arm(timer(FixedTimer::push_pull),
                  now + push_pull_scale(shard.options.swim.push_pull_interval, shard.nodes()));
  const std::optional<Slot> peer = pick_sync_peer(shard, now, PeerUse::push_pull);
  if (peer) dial_push_pull(shard, now, shard.members.endpoint(*peer), {});
}

std::optional<Slot> pick_sync_peer(ShardState& shard, Instant now, PeerUse use) {
  const ShardId shard_id =
      shard.alone() ? shard.id
                    : shard.view->pick_shard(&ShardView::live_others, shard.rng, shard.id);
  if (shard_id == shard.id) return random_peer(shard);
  if (use == PeerUse::push_pull) {
    request_from_shards(shard, now, Purpose::push_pull_peer, bit_of(shard_id),
                        request_random_peer<PeerUse::push_pull>, peer_request_timeout);
  } else {
    request_from_shards(shard, now, Purpose::repair_peer, bit_of(shard_id),
                        request_random_peer<PeerUse::event_repair>, peer_request_timeout);
  }
  return std::nullopt;
}

void report_random_peer(ShardState& shard, ShardId to, const shard_messages::PeerRequest& message) {
  shard_messages::Peer answer{.request = message.request, .use = message.use};
  if (const std::optional<Slot> peer = random_peer(shard)) {
    answer.found = true;
    answer.at = shard.members.endpoint(*peer);
    answer.name = shard.members.name(*peer);
  }
  post(shard, to, answer);
}

std::optional<Slot> random_peer(ShardState& shard) {
  std::array<Slot, 1> chosen;
  const std::size_t count = shard.peers.sample(shard.rng, chosen, [&](Slot slot) {
    return shard.is_self(slot) || shard.members.state(slot) != MemberState::alive;
  });
  if (count == 0) return std::nullopt;
  return chosen[0];
}

}  // namespace starling
