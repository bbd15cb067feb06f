#include "core/sync/stream_sessions.h"

#include <algorithm>
#include <cerrno>

#include "core/base/source.h"
#include "core/membership/membership.h"
#include "core/state/freshness.h"
#include "core/state/route.h"
#include "core/state/shard_requests.h"
#include "core/swim/scaling.h"
#include "core/sync/digest_sync.h"
#include "core/sync/join_evidence.h"
#include "core/sync/local_state.h"
#include "core/sync/local_state_gather.h"
#include "core/sync/merge.h"
#include "core/sync/session_envelope.h"
#include "core/sync/stream_admission.h"

namespace starling {

namespace {

void arm_deadline(SyncState& sync, Session& session, Instant due) {
  session.due = due;
  sync.shard.wheel.arm(sync.session_timer(sync.sessions.index_of(session)), due);
}

// Releases a session. `op` is the operation that ends its stream, if one is needed.
void end(SyncState& sync, Session& session, std::optional<StreamOp::Kind> op) {
  sync.shard.wheel.cancel(sync.session_timer(sync.sessions.index_of(session)));
  if (op) sync.shard.out.stream({.kind = *op, .stream = session.id, .to = {}, .bytes = {}});
  if (session.payload_bytes > 0 || session.kind == Session::Kind::message)
    sync.shard.payload_listener->on_session_end(sync.sessions.index_of(session));
  sync.sessions.release(session);
}

void end_ping(SyncState& sync, Instant now, Session& session,
              std::optional<StreamOp::Kind> op = StreamOp::Kind::close) {
  const bool acked = session.message == Session::Message::ack;
  if (acked) sync.shard.listener->on_stream_ping_acked(now, session.ping_sequence);
  const CommandResult result = acked ? CommandResult::ok : CommandResult::refused;
  sync.shard.report.done(now, session.dial.request_id, result);
  end(sync, session, op);
}

void write(ShardState& shard, Session& session, Bytes bytes) {
  session.writing = true;
  ++shard.counters.stream_messages_out;
  shard.counters.stream_bytes_out += bytes.size();
  shard.out.stream(
      {.kind = StreamOp::Kind::write, .stream = session.id, .to = session.peer, .bytes = bytes});
}

// Encodes the local state and its envelope into a pooled buffer. Empty if it does not fit.
Bytes encode_local_state(SyncState& sync, Session& session, const LocalStateOptions& contents) {
  const MutableBytes buffer = sync.sessions.lend_local_state(session);
  if (buffer.empty()) return {};
  const Bytes message = build_push_pull(sync, contents, buffer, sync.sessions.message_buffer());
  if (message.empty()) return {};
  return encode_envelope(sync, session, message, buffer);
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
void fail(SyncState& sync, Instant now, Session& session, const Failure& failure,
          std::optional<StreamOp::Kind> op) {
  ShardState& shard = sync.shard;
  ++shard.counters.streams_failed;
  const std::string_view text = failure.text.empty() ? to_text(failure.result) : failure.text;
  shard.report.trace(now, TraceKind::stream_failed,
                     {.name = failure.label,
                      .endpoint = session.peer,
                      .number = failure.number,
                      .text = text,
                      .error = failure.error},
                     shard.counters);
  if (session.kind == Session::Kind::push_pull) count_ended_push_pull(shard, now, session);
  shard.report.done(now, session.dial.request_id, failure.result, failure.number, failure.text,
                    failure.error);
  const bool was_awaited = session.dial.without_digests && found_no_loaded_peer(sync);
  end(sync, session, op);
  if (was_awaited) continue_loading(sync, now);
}

// Many members join at once when a fleet starts. A session that waits for a local state buffer
// counts toward its source's share, like one whose request is incomplete.
void wait_for_local_state(SyncState& sync, Instant now, Session& session) {
  session.local_state_requested = true;
  if (session.kind == Session::Kind::inbound && session.source == 0) {
    sync.sessions.begin_waiting(session, source_of(session.peer.address));
  }
  sync.shard.wheel.arm(sync.session_timer(sync.sessions.index_of(session)),
                       next_local_state_attempt(sync.shard, now, session));
}

// Writes the current local state, combined with the parts gathered from the other shards.
void write_state(SyncState& sync, Instant now, Session& session) {
  ShardState& shard = sync.shard;
  if (!has_local_state_for(sync, session)) return wait_for_local_state(sync, now, session);
  sync.sessions.end_waiting(session);
  const bool dialed = session.kind == Session::Kind::push_pull;
  const bool starling_peer = !dialed && session.header.digests && shard.digests.has_value();
  const LocalStateOptions contents{
      .join = dialed ? session.dial.join : session.header.join,
      .events_only = dialed ? session.dial.events_only : starling_peer && session.header.nodes == 0,
      // The parts gathered from other shards are never partial.
      .partial = shard.alone() && (dialed ? session.dial.partial : starling_peer),
      .without_digests = dialed ? session.dial.without_digests : !starling_peer,
      .now = now,
      .response = !dialed,
      .requester = dialed ? no_slot : session.evidence.first};
  const Bytes bytes = encode_local_state(sync, session, contents);
  if (!bytes.empty()) {
    if (!dialed) arm_deadline(sync, session, now + shard.options.swim.stream_timeout);
    return write(shard, session, bytes);
  }
  if (!dialed) return end(sync, session, StreamOp::Kind::finish);
  fail(sync, now, session,
       {.result = CommandResult::no_capacity, .text = "local state exceeds the stream size limit"},
       StreamOp::Kind::close);
}

// Writes the local state once every shard has delivered its part.
void request_local_state(SyncState& sync, Instant now, Session& session) {
  if (!has_local_state_for(sync, session)) return wait_for_local_state(sync, now, session);
  if (!start_gathering(sync, now)) return write_state(sync, now, session);
  session.awaits_state_parts = true;
}

template <class Visit>
void for_each_session(SyncState& sync, Visit&& visit) {
  for (Session& session : sync.sessions.constructed()) {
    if (session.kind != Session::Kind::unused) visit(session);
  }
}

void end_overdue(SyncState& sync, Instant now, Session& session) {
  fail(sync, now, session,
       {.result = CommandResult::timed_out,
        .text = "stream evicted: too slow while stream capacity is low"},
       StreamOp::Kind::close);
}

void arm_admission_check(SyncState& sync, Instant now, const Session& session) {
  sync.shard.wheel.arm(sync.session_timer(sync.sessions.index_of(session)),
                       next_admission_check(sync, now, session));
}

void accept(SyncState& sync, Instant now, const StreamEvent& event) {
  ShardState& shard = sync.shard;
  const IpAddress source = source_of(event.peer.address);
  if (Session* victim = eviction_victim(sync, now, source)) end_overdue(sync, now, *victim);
  Session* session = sync.sessions.acquire(Session::Kind::inbound);
  if (session == nullptr) {
    ++shard.counters.streams_refused;
    shard.out.stream(
        {.kind = StreamOp::Kind::close, .stream = event.stream, .to = {}, .bytes = {}});
    return;
  }
  ++shard.counters.streams_accepted;
  session->id = event.stream;
  session->peer = event.peer;
  session->started = now;
  session->due = now + shard.options.swim.stream_timeout;
  session->last_progress = now;
  session->bytes_since_progress = 0;
  sync.sessions.begin_waiting(*session, source);
  arm_admission_check(sync, now, *session);
}

// Called when the request is complete or invalid. Only the response follows.
void begin_response(SyncState& sync, Session& session) {
  sync.sessions.end_waiting(session);
  session.answered = true;
}

void connected(SyncState& sync, Instant now, Session& session) {
  if (session.kind == Session::Kind::ping) {
    const Bytes ping = Bytes(session.ping_text).first(session.ping_bytes);
    const Bytes bytes = encode_envelope(sync, session, ping, session.small);
    return bytes.empty() ? end_ping(sync, now, session) : write(sync.shard, session, bytes);
  }
  arm_deadline(sync, session, now + sync.shard.options.swim.stream_timeout);
  if (session.kind == Session::Kind::message) return write(sync.shard, session, session.request);
  request_local_state(sync, now, session);
}

void report_refused_merge(ShardState& shard, Instant now, const Session& session) {
  ++shard.counters.push_pulls_refused;
  shard.report.trace(now, TraceKind::push_pull_refused,
                     {.endpoint = session.peer, .text = to_text(CommandResult::versions)},
                     shard.counters);
}

// Handles a complete inbound request: responds, or ends the stream.
void serve(SyncState& sync, Instant now, Session& session) {
  ShardState& shard = sync.shard;
  begin_response(sync, session);
  if (session.message == Session::Message::liveness) {
    const bool taken =
        shard.listener->on_liveness_hello({session.id, session.peer, session.liveness});
    return end(sync, session, taken ? std::nullopt : std::optional(StreamOp::Kind::close));
  }
  Bytes answer;
  if (session.message == Session::Message::push_pull) {
    if (session.merge_refused) report_refused_merge(shard, now, session);
    shard.payload_listener->on_payload_end(now, sync.sessions.payload_of(session));
    ++shard.counters.push_pulls_served;
    note_state_end(sync, session);
    if (load_from_requester(sync, session))
      continue_with_digests(sync, now, sync.table_load.source);
    shard.report.trace(now, TraceKind::push_pull_served,
                       {.endpoint = session.peer, .number = session.nodes_merged}, shard.counters);
    return request_local_state(sync, now, session);
  } else if (session.message == Session::Message::ping) {
    answer =
        encode_small_message(sync, session, Ack{.sequence = session.ping_sequence, .payload = {}});
  } else if (session.message == Session::Message::user) {
    const PayloadReceipt receipt =
        shard.payload_listener->on_payload_end(now, sync.sessions.payload_of(session));
    if (receipt.ack) answer = encode_small_message(sync, session, Ack{});
    if (!receipt.error.empty())
      answer = encode_small_message(sync, session, ErrorMessage{.text = receipt.error});
  }
  if (answer.empty()) return end(sync, session, StreamOp::Kind::finish);
  arm_deadline(sync, session, now + shard.options.swim.stream_timeout);
  write(shard, session, answer);
}

void message_delivered(SyncState& sync, Instant now, Session& session) {
  ++sync.shard.counters.application_messages_sent;
  sync.shard.report.done(now, session.dial.request_id, CommandResult::ok);
  end(sync, session, StreamOp::Kind::close);
}

// Compares the times over UDP, and repeats the push/pull once one side may have changed its time.
void await_time(SyncState& sync, Instant now, Session& session) {
  constexpr Duration first_wait = std::chrono::milliseconds(100);
  constexpr std::uint8_t repeats_max = 5;
  if (session.dial.repeats == repeats_max) {
    return fail(sync, now, session,
                {.result = CommandResult::peer_error,
                 .text = "the clocks differ, and no vote has settled that; check the clocks, and "
                         "that UDP reaches the peer"},
                StreamOp::Kind::close);
  }
  sync.shard.freshness.peer_to_ask = session.peer;
  sync.shard.out.stream(
      {.kind = StreamOp::Kind::close, .stream = session.id, .to = {}, .bytes = {}});
  session.id = sync.sessions.next_dial_id();  // so that no late event finds the session
  sync.sessions.return_local_state(session);
  session.awaits_time = true;
  arm_deadline(sync, session, now + first_wait * (1 << session.dial.repeats++));
}

// Handles the peer's complete response to this node's request.
void conclude(SyncState& sync, Instant now, Session& session) {
  ShardState& shard = sync.shard;
  if (session.kind == Session::Kind::ping) return end_ping(sync, now, session);
  if (session.message == Session::Message::error) {
    const std::string_view text(session.error_text.data(), session.error_bytes);
    if (text == stale_envelope_text && session.kind == Session::Kind::push_pull)
      return await_time(sync, now, session);
    return fail(sync, now, session, {.result = CommandResult::peer_error, .text = text},
                StreamOp::Kind::close);
  }
  const auto reject = [&](std::string_view text) {
    fail(sync, now, session, {.result = CommandResult::bad_response, .text = text},
         StreamOp::Kind::close);
  };
  if (session.kind == Session::Kind::message) {
    if (session.message == Session::Message::ack) return message_delivered(sync, now, session);
    return reject("response is not an ack");
  }
  if (session.message != Session::Message::push_pull)
    return reject("response is not a push/pull message");
  // memberlist accepts streams before it adds its own member.
  if (session.dial.join && session.header.nodes == 0 && !session.header.digests)
    return reject("peer is still starting and lists no members");
  if (session.merge_refused) {
    report_refused_merge(shard, now, session);
    const Failure failure{.result = CommandResult::versions,
                          .text = session.versions.mismatch(shard.options.versions)};
    return fail(sync, now, session, failure, StreamOp::Kind::close);
  }
  if (session.all_rejected())
    return fail(sync, now, session, {.result = CommandResult::not_admitted}, StreamOp::Kind::close);
  shard.payload_listener->on_payload_end(now, sync.sessions.payload_of(session));
  ++shard.counters.push_pulls_succeeded;
  note_state_end(sync, session);
  count_ended_push_pull(shard, now, session);
  shard.report.trace(now, TraceKind::push_pull_sent,
                     {.endpoint = session.peer, .number = session.nodes_merged}, shard.counters);
  // Without encryption, nothing else would show that two merging clusters have different times.
  if (session.dial.join && !session.dial.first_join && session.header.digests)
    shard.freshness.peer_to_ask = session.peer;
  if (session.dial.announce) announce_joins(sync.membership, now);
  if (session.dial.without_digests) {
    continue_loading(sync, now);
  } else if (session.header.omitted > 0 || (session.header.digests && session.dial.partial)) {
    continue_with_digests(sync, now, session.peer);  // one side has sent only a sample
  }
  report_join_progress(sync, now);  // ahead of the completion
  shard.report.done(now, session.dial.request_id, CommandResult::ok);
  end(sync, session, StreamOp::Kind::close);
}

void input_failed(SyncState& sync, Instant now, Session& session, const WireError& error) {
  ShardState& shard = sync.shard;
  if (session.kind == Session::Kind::push_pull && session.is_stale())
    return await_time(sync, now, session);
  const bool answer = session.kind == Session::Kind::inbound && !session.answered &&
                      session.inbound.needs_error_response();
  if (!answer) {
    const bool label = std::string_view(error.layer) == "label";
    return fail(sync, now, session,
                {.result = CommandResult::bad_response,
                 .error = error,
                 .label = label ? session.inbound.refused_label() : ""},
                StreamOp::Kind::close);
  }
  ++shard.counters.streams_failed;
  shard.report.trace(now, TraceKind::stream_failed, {.endpoint = session.peer, .error = error},
                     shard.counters);
  begin_response(sync, session);
  const std::string_view text = encryption_error_text(error);
  const Bytes bytes = encode_small_message(
      sync, session, ErrorMessage{.text = text.empty() ? to_text(error.fault) : text});
  if (bytes.empty()) return end(sync, session, StreamOp::Kind::close);
  write(shard, session, bytes);
}

void readable(SyncState& sync, Instant now, Session& session, Bytes bytes) {
  if (session.answered) return;  // ignore data after the request
  record_stream_activity(session, now, bytes);
  while (Session* victim = frame_eviction_victim(sync, now, session, bytes.size())) {
    const bool itself = victim == &session;
    end_overdue(sync, now, *victim);
    if (itself) return;
  }
  MergeSink sink(sync, now, session);
  session.inbound.set_filter(stream_filter(sync.shard, now, now - session.started));
  const Decoded<InboundStream::Progress> progress = session.inbound.feed(bytes, sink);
  if (progress != InboundStream::Progress::more) {
    sync.sessions.record_ended_frame();
    witness_session(sync, now, session);
  }
  if (!progress) return input_failed(sync, now, session, progress.error());
  switch (*progress) {
    case InboundStream::Progress::more:
      return;
    case InboundStream::Progress::refused:
      return fail(sync, now, session,
                  {.result = CommandResult::bad_response,
                   .text = "message is unexpected or addressed to another member"},
                  StreamOp::Kind::close);
    case InboundStream::Progress::done:
      if (session.kind == Session::Kind::inbound) return serve(sync, now, session);
      return conclude(sync, now, session);
  }
}

void ended(SyncState& sync, Instant now, Session& session) {
  if (session.answered) return;  // the response may still be in flight
  const Decoded<InboundStream::Progress> progress = session.inbound.finish();
  if (session.kind == Session::Kind::inbound) {
    if (progress) return end(sync, session, StreamOp::Kind::close);
    return fail(sync, now, session,
                {.result = CommandResult::bad_response, .error = progress.error()},
                StreamOp::Kind::close);
  }
  // memberlist does not ack a message. It closes the stream after its delegate has returned.
  if (session.kind == Session::Kind::message && sync.shard.options.plain_memberlist() && progress &&
      session.request.empty()) {
    return message_delivered(sync, now, session);
  }
  const WireError error =
      progress ? WireError{"stream", "", WireFault::truncated, 0} : progress.error();
  if (session.kind == Session::Kind::ping) return end_ping(sync, now, session);
  fail(sync, now, session,
       {.result = CommandResult::bad_response,
        .text = "peer closed the stream before responding",
        .error = error},
       StreamOp::Kind::close);
}

void written(SyncState& sync, Instant now, Session& session) {
  session.writing = false;
  session.request = {};
  // Release the buffer now, so that two nodes that dial each other cannot deadlock.
  sync.sessions.return_local_state(session);
  if (session.answered) return end(sync, session, StreamOp::Kind::finish);
  if (session.kind == Session::Kind::push_pull) {
    arm_deadline(sync, session, now + sync.shard.options.swim.stream_timeout);
  }
}

// Opens a stream to `peer`. Returns nullptr if no session is free.
Session* dial(SyncState& sync, Instant now, Session::Kind kind, const Endpoint& peer) {
  ShardState& shard = sync.shard;
  Session* session = sync.sessions.acquire(kind);
  if (session == nullptr) {
    ++shard.counters.streams_refused;
    return nullptr;
  }
  ++shard.counters.streams_dialled;
  session->id = sync.sessions.next_dial_id();
  session->peer = peer;
  session->started = now;
  shard.out.stream(
      {.kind = StreamOp::Kind::connect, .stream = session->id, .to = peer, .bytes = {}});
  return session;
}

}  // namespace

void apply_stream_event(SyncState& sync, Instant now, const StreamEvent& event) {
  if (event.kind == StreamEvent::Kind::accepted) return accept(sync, now, event);
  Session* session = sync.sessions.find(event.stream);
  if (session == nullptr) return;
  switch (event.kind) {
    case StreamEvent::Kind::accepted:
      return;
    case StreamEvent::Kind::connected:
      return connected(sync, now, *session);
    case StreamEvent::Kind::readable:
      return readable(sync, now, *session, event.bytes);
    case StreamEvent::Kind::written:
      return written(sync, now, *session);
    case StreamEvent::Kind::closed:
      return ended(sync, now, *session);
    case StreamEvent::Kind::failed: {
      const auto number = static_cast<std::uint64_t>(event.error_number);
      if (session->kind == Session::Kind::ping) return end_ping(sync, now, *session, std::nullopt);
      return fail(sync, now, *session, {.result = CommandResult::refused, .number = number},
                  std::nullopt);
    }
  }
}

void session_due(SyncState& sync, Instant now, std::uint32_t index) {
  Session& session = sync.sessions.at(index);
  if (session.kind == Session::Kind::unused) return;
  if (session.kind == Session::Kind::ping) return end_ping(sync, now, session);
  if (now < session.due) {
    if (session.source == 0) {
      sync.shard.wheel.arm(sync.session_timer(index), session.due);
    } else if (overdue(sync, now, session)) {
      return end_overdue(sync, now, session);
    } else {
      arm_admission_check(sync, now, session);
    }
    if (std::exchange(session.local_state_requested, false))
      request_local_state(sync, now, session);
    return;
  }
  if (session.awaits_time) {
    const Endpoint peer = session.peer;
    const DialOptions options = session.dial;
    end(sync, session, std::nullopt);
    return dial_push_pull(sync, now, peer, options);
  }
  fail(sync, now, session, {.result = CommandResult::timed_out, .number = ETIMEDOUT},
       StreamOp::Kind::close);
}

void dial_push_pull(SyncState& sync, Instant now, const Endpoint& peer,
                    const DialOptions& options) {
  ShardState& shard = sync.shard;
  if (!shard.options.swim.streams) {
    // Use digests instead, except for events: comparisons repair those, and digests would loop
    // here.
    return options.events_only ? void() : continue_with_digests(sync, now, peer);
  }
  Session* session = dial(sync, now, Session::Kind::push_pull, peer);
  if (session == nullptr) {
    return shard.report.done(now, options.request_id, CommandResult::no_capacity, 0,
                             "all stream sessions are in use");
  }
  session->dial = options;
  arm_deadline(sync, *session, now + shard.options.swim.stream_timeout);
}

std::optional<std::uint32_t> dial_message(SyncState& sync, Instant now, const Endpoint& peer,
                                          std::uint64_t request_id, Bytes request) {
  Session* session = dial(sync, now, Session::Kind::message, peer);
  if (session == nullptr) return std::nullopt;
  session->dial.request_id = request_id;
  session->request = request;
  arm_deadline(sync, *session, now + sync.shard.options.swim.stream_timeout);
  return sync.sessions.index_of(*session);
}

bool dial_ping(SyncState& sync, Instant now, const Endpoint& target, const StreamPing& ping) {
  if (!sync.shard.options.swim.streams) return false;
  if (ping.deadline <= now || ping.message.size() > sizeof(Session::ping_text)) return false;
  if (Session* victim = ping_eviction_victim(sync)) end_overdue(sync, now, *victim);
  Session* session = dial(sync, now, Session::Kind::ping, target);
  if (session == nullptr) return false;
  ++sync.shard.counters.stream_pings_sent;
  session->ping_sequence = ping.sequence;
  session->dial.request_id = ping.request_id;
  session->ping_bytes = ping.message.size();
  std::ranges::copy(ping.message, session->ping_text.begin());
  arm_deadline(sync, *session, ping.deadline);
  return true;
}

void state_gathered(SyncState& sync, Instant now) {
  for_each_session(sync, [&](Session& session) {
    if (!session.awaits_state_parts) return;
    session.awaits_state_parts = false;
    write_state(sync, now, session);
  });
}

}  // namespace starling
