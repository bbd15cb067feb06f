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

// One step of the encoder takes at most this much of the buffers, apart from a slot of events and
// the application's state. Input leaves as much unused.
constexpr std::size_t step_buffer_bytes = 8 * Block::capacity;
// Input up to this size, such as a ping, is decoded on arrival, and never waits for other streams.
constexpr std::size_t short_input_bytes = 1'024;
constexpr std::string_view buffers_full_text = "stream buffers are full; raise stream_buffer_bytes";

void arm_deadline(SyncState& sync, Session& session, Instant due) {
  session.due = due;
  sync.shard.wheel.arm(sync.session_timer(sync.sessions.index_of(session)), due);
}

void submit(ShardState& shard, const Session& session, StreamOp::Kind kind, Bytes bytes = {}) {
  if (!session.ended)
    shard.out.stream({.kind = kind, .stream = session.id, .to = session.peer, .bytes = bytes});
}

// Makes continue_streams() look for work.
void schedule(SyncState& sync) {
  if (!sync.next_session) sync.next_session = 0;
}

// Releases a session. `op` is the operation that ends its stream, if one is needed.
void end(SyncState& sync, Session& session, std::optional<StreamOp::Kind> op) {
  sync.shard.wheel.cancel(sync.session_timer(sync.sessions.index_of(session)));
  if (op) submit(sync.shard, session, *op);
  if (session.payload_bytes > 0)
    sync.shard.payload_listener->on_session_end(sync.sessions.index_of(session));
  sync.sessions.release(session);
  schedule(sync);
}

void end_ping(SyncState& sync, Instant now, Session& session,
              std::optional<StreamOp::Kind> op = StreamOp::Kind::close) {
  const bool acked = session.message == Session::Message::ack;
  if (acked) sync.shard.listener->on_stream_ping_acked(now, session.ping_sequence);
  const CommandResult result = acked ? CommandResult::ok : CommandResult::refused;
  sync.shard.report.done(now, session.dial.request_id, result);
  end(sync, session, op);
}

// Starts to write a message of `message_bytes`, which begins with `first`.
void write(SyncState& sync, Session& session, Bytes first, std::size_t message_bytes) {
  if (session.ended) return end(sync, session, std::nullopt);
  ++sync.shard.counters.stream_messages_out;
  sync.shard.counters.stream_bytes_out += message_bytes;
  submit(sync.shard, session, StreamOp::Kind::write, first);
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

void fail_for_buffers(SyncState& sync, Instant now, Session& session) {
  ++sync.shard.counters.stream_buffer_overflows;
  fail(sync, now, session, {.result = CommandResult::no_capacity, .text = buffers_full_text},
       StreamOp::Kind::close);
}

// Evicts streams until `bytes` of the buffers are free. Returns false if no victim is left, or if
// the next one is `requester`.
bool free_buffers(SyncState& sync, Instant now, std::size_t bytes, const Session* requester) {
  while (sync.sessions.buffers().free_bytes() < bytes) {
    Session* const victim = buffer_eviction_victim(sync, now);
    if (victim == nullptr || victim == requester) return false;
    fail_for_buffers(sync, now, *victim);
  }
  return true;
}

// Like free_buffers(), but ends `session` on failure.
bool reserve_buffers(SyncState& sync, Instant now, Session& session, std::size_t bytes) {
  if (free_buffers(sync, now, bytes, &session)) return true;
  fail_for_buffers(sync, now, session);
  return false;
}

// Many members join at once when a fleet starts. A response that waits for its turn counts toward
// its source's share, like an incomplete request.
void queue_output(SyncState& sync, Instant now, Session& session) {
  session.output = Session::Output::queued;
  if (session.kind != Session::Kind::inbound) return;
  sync.sessions.begin_waiting(session, source_of(session.peer.address));
  arm_admission_check(sync, now, session);
}

LocalStateOptions state_contents(const ShardState& shard, const Session& session) {
  const bool dialed = session.kind == Session::Kind::push_pull;
  const bool starling_peer = !dialed && session.header.digests && shard.digests.has_value();
  return {
      .join = dialed ? session.dial.join : session.header.join,
      .events_only = dialed ? session.dial.events_only : starling_peer && session.header.nodes == 0,
      // The parts gathered from other shards are never partial.
      .partial = shard.alone() && (dialed ? session.dial.partial : starling_peer),
      .without_digests = dialed ? session.dial.without_digests : !starling_peer,
      .response = !dialed,
      .requester = !dialed && session.header.join ? session.evidence.first : no_slot};
}

// Gives the encoder to a session that waits for it, or first requests the parts of its state.
void begin_output(SyncState& sync, Instant now, Session& session) {
  sync.sessions.end_waiting(session);
  if (session.kind != Session::Kind::message) {
    if (session.output == Session::Output::queued && start_gathering(sync, now)) {
      session.output = Session::Output::gathering;
      return;
    }
    sync.sessions.encoder().state.begin(state_contents(sync.shard, session),
                                        sync.local_state_gather.parts);
  }
  session.output = Session::Output::composing;
}

void compose_step(SyncState& sync, Instant now, Session& session) {
  if (session.kind == Session::Kind::message) {
    const std::size_t count = std::min(session.borrowed.size(), Block::capacity);
    session.outgoing.push(session.borrowed.first(count));
    session.borrowed = session.borrowed.subspan(count);
    if (!session.borrowed.empty()) return;
  } else {
    LocalStateWriter& state = sync.sessions.encoder().state;
    if (!state.step(now)) return;
    const std::size_t bytes = sync.shard.payload_listener->application_state().size();
    if (!reserve_buffers(sync, now, session, bytes + step_buffer_bytes)) return;
    state.finish(session.outgoing);
  }
  if (session.outgoing.overflowed()) return fail_for_buffers(sync, now, session);
  begin_envelope(sync, session);
  session.output = Session::Output::sealing;
}

void output_step(SyncState& sync, Instant now, Session& session) {
  if (!reserve_buffers(sync, now, session, step_buffer_bytes)) return;
  if (session.output == Session::Output::composing) return compose_step(sync, now, session);
  if (!sync.sessions.encoder().envelope.step(session.outgoing)) return;
  session.output = Session::Output::writing;
  session.output_bytes = session.outgoing.size();
  arm_deadline(sync, session, now + sync.shard.options.swim.stream_timeout);
  write(sync, session, session.outgoing.front(), session.output_bytes);
}

void connected(SyncState& sync, Instant now, Session& session) {
  if (session.kind == Session::Kind::ping) {
    const Bytes ping = Bytes(session.ping_text).first(session.ping_bytes);
    const Bytes bytes = encode_envelope(sync, session, ping, session.small);
    return bytes.empty() ? end_ping(sync, now, session) : write(sync, session, bytes, bytes.size());
  }
  arm_deadline(sync, session, now + sync.shard.options.swim.stream_timeout);
  if (session.output == Session::Output::none) queue_output(sync, now, session);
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

  if (session.message == Session::Message::liveness) {
    const bool taken = !session.ended && shard.listener->on_liveness_hello(
                                             {session.id, session.peer, session.liveness});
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
    return session.ended ? end(sync, session, std::nullopt) : queue_output(sync, now, session);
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
  if (answer.empty()) return end(sync, session, StreamOp::Kind::close);
  arm_deadline(sync, session, now + shard.options.swim.stream_timeout);
  write(sync, session, answer, answer.size());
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
  submit(sync.shard, session, StreamOp::Kind::close);
  session.ended = 0;
  sync.sessions.discard_output(session);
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
  const bool answer =
      session.kind == Session::Kind::inbound && session.inbound.needs_error_response();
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

  const std::string_view text = encryption_error_text(error);
  const Bytes bytes = encode_small_message(
      sync, session, ErrorMessage{.text = text.empty() ? to_text(error.fault) : text});
  if (bytes.empty()) return end(sync, session, StreamOp::Kind::close);
  write(sync, session, bytes, bytes.size());
}

// Ends a session whose stream is gone, and whose input does not contain a whole message.
void ended_early(SyncState& sync, Instant now, Session& session) {
  if (session.kind == Session::Kind::ping) return end_ping(sync, now, session);
  if (const int error = session.ended.value_or(0); error != 0) {
    return fail(sync, now, session,
                {.result = CommandResult::refused, .number = static_cast<std::uint64_t>(error)},
                std::nullopt);
  }
  const Decoded<InboundStream::Progress> progress = session.inbound.finish();
  if (session.kind == Session::Kind::inbound) {
    if (progress || session.received) return end(sync, session, std::nullopt);
    return fail(sync, now, session,
                {.result = CommandResult::bad_response, .error = progress.error()}, std::nullopt);
  }
  // memberlist does not ack a message. It closes the stream after its delegate has returned.
  if (session.kind == Session::Kind::message && sync.shard.options.plain_memberlist() && progress &&
      session.output == Session::Output::none && session.outgoing.empty()) {
    return message_delivered(sync, now, session);
  }
  const WireError error =
      progress ? WireError{"stream", "", WireFault::truncated, 0} : progress.error();
  fail(sync, now, session,
       {.result = CommandResult::bad_response,
        .text = "peer closed the stream before responding",
        .error = error},
       std::nullopt);
}

// Passes a block of the payload to the inbox, and after the last acts on the peer's message.
void deliver_step(SyncState& sync, Instant now, Session& session) {
  if (const Bytes part = session.payload.front(); !part.empty()) {
    sync.shard.payload_listener->on_payload_part(sync.sessions.payload_of(session), part);
    session.payload.pop(part.size());
  }
  if (!session.payload.empty()) return;
  return session.kind == Session::Kind::inbound ? serve(sync, now, session)
                                                : conclude(sync, now, session);
}

void note_progress(SyncState& sync, Instant now, Session& session,
                   const Decoded<StreamProgress>& progress) {
  if (progress == StreamProgress::more) {
    if (session.ended && !session.has_input()) ended_early(sync, now, session);
    return;
  }
  session.received = true;
  sync.sessions.end_waiting(session);
  witness_session(sync, now, session);
  if (progress == StreamProgress::done) return deliver_step(sync, now, session);
  session.payload.clear();
  if (!progress) return input_failed(sync, now, session, progress.error());
  fail(sync, now, session,
       {.result = CommandResult::bad_response,
        .text = "message is unexpected or addressed to another member"},
       StreamOp::Kind::close);
}

void input_step(SyncState& sync, Instant now, Session& session) {
  if (session.received) return deliver_step(sync, now, session);
  if (!reserve_buffers(sync, now, session, Block::capacity)) return;  // for the payload
  MergeSink sink(sync, now, session);
  session.inbound.set_filter(stream_filter(sync.shard, now, now - session.started));
  note_progress(sync, now, session, session.inbound.step(sink));
}

void readable(SyncState& sync, Instant now, Session& session, Bytes bytes) {
  if (session.received) return;  // ignore data after the message
  record_stream_activity(session, now, bytes);
  if (!reserve_buffers(sync, now, session, bytes.size() + step_buffer_bytes)) return;
  const Decoded<StreamProgress> progress = session.inbound.append(bytes);
  if (!progress) return note_progress(sync, now, session, progress);
  if (session.has_input() && session.inbound.buffered_bytes() <= short_input_bytes)
    input_step(sync, now, session);
}

void ended(SyncState& sync, Instant now, Session& session, int error_number) {
  if (error_number == 0) submit(sync.shard, session, StreamOp::Kind::close);
  session.ended = error_number;
  if (!session.has_input()) return ended_early(sync, now, session);
  sync.sessions.discard_output(session);
}

void written(SyncState& sync, Instant now, Session& session) {
  if (session.output == Session::Output::writing) {
    session.outgoing.pop(session.outgoing.front().size());
    if (!session.outgoing.empty())
      return submit(sync.shard, session, StreamOp::Kind::write, session.outgoing.front());
    session.output = Session::Output::none;
  }
  if (session.kind == Session::Kind::inbound) return end(sync, session, StreamOp::Kind::close);
  if (session.kind == Session::Kind::push_pull) {
    arm_deadline(sync, session, now + sync.shard.options.swim.stream_timeout);
  }
}

// Returns the first session from index `first` on, wrapping around, that can take a step.
Session* next_with_work(SyncState& sync, Instant now, std::uint32_t first) {
  using enum Session::Output;
  const std::span<Session> sessions = sync.sessions.constructed();
  if (first < sessions.size() && (sessions[first].holds_encoder() || sessions[first].has_input()))
    return &sessions[first];
  const OutputLoad load(sync);
  // These come first, because another gather would replace their parts.
  for (Session& session : sessions) {
    if (session.output != gathered) continue;
    if (load.admits(session)) return &session;
    queue_output(sync, now, session);
  }
  for (std::size_t i = 0; i < sessions.size(); ++i) {
    Session& session = sessions[(first + i) % sessions.size()];
    if (session.has_input() || (session.output == queued && load.admits(session))) return &session;
  }
  return nullptr;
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
  schedule(sync);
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
      return ended(sync, now, *session, 0);
    case StreamEvent::Kind::failed:
      return ended(sync, now, *session, event.error_number != 0 ? event.error_number : EIO);
  }
}

bool serves_request(SyncState& sync, StreamId stream) {
  const Session* const session = is_accepted(stream) ? sync.sessions.find(stream) : nullptr;
  return session != nullptr && (session->received || session->has_input());
}

bool continue_streams(SyncState& sync, Instant now, const Budget& budget) {
  if (!sync.next_session) return continue_local_state_part(sync, now, budget);
  std::uint32_t index = *sync.next_session;
  std::optional<std::uint32_t> resume;
  while (Session* const session = next_with_work(sync, now, index)) {
    index = sync.sessions.index_of(*session);
    if (session->holds_encoder()) {
      output_step(sync, now, *session);
    } else if (session->has_input()) {
      input_step(sync, now, *session);
    } else {
      begin_output(sync, now, *session);
    }
    if (!budget.spent()) continue;
    // The sessions take turns, except while one holds the shard's encoder, reads a frame or fills
    // the inbox.
    const bool holds = session->holds_encoder() || session->inbound.reads_frame() ||
                       (session->received && session->has_input());
    resume = holds ? index : index + 1;
    break;
  }
  sync.sessions.free_abandoned_writes();
  sync.next_session = resume;
  return resume.has_value();
}

bool accepts_stream_input(const SyncState& sync) {
  const BlockPool& buffers = sync.sessions.buffers();
  return !sync.next_session || buffers.free_bytes() >= buffers.capacity_bytes() / 4;
}

void session_due(SyncState& sync, Instant now, std::uint32_t index) {
  Session& session = sync.sessions.at(index);
  if (session.kind == Session::Kind::unused) return;
  if (session.kind == Session::Kind::ping) return end_ping(sync, now, session);
  if (now < session.due) {
    if (session.source == 0) {
      sync.shard.wheel.arm(sync.session_timer(index), session.due);
    } else if (!session.has_input() && overdue(sync, now, session)) {
      return end_overdue(sync, now, session);
    } else {
      arm_admission_check(sync, now, session);
    }
    return;
  }
  if (session.awaits_time) {
    const Endpoint peer = session.peer;
    const DialOptions options = session.dial;
    end(sync, session, std::nullopt);
    return dial_push_pull(sync, now, peer, options);
  }
  if (session.output == Session::Output::queued) return fail_for_buffers(sync, now, session);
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

void dial_message(SyncState& sync, Instant now, const Endpoint& peer,
                  const StreamMessage& message) {
  ShardState& shard = sync.shard;
  const auto refuse = [&](std::string_view text) {
    shard.report.done(now, message.request_id, CommandResult::no_capacity, 0, text);
  };
  // Half of the sessions remain for push/pulls, pings and incoming streams.
  const auto messages =
      std::ranges::count(sync.sessions.constructed(), Session::Kind::message, &Session::kind);
  if (std::cmp_greater_equal(messages, shard.options.capacity.streams_max / 2))
    return refuse("too many reliable messages are in progress");
  if (!free_buffers(sync, now, message.payload.size() + step_buffer_bytes, nullptr)) {
    ++shard.counters.stream_buffer_overflows;
    return refuse(buffers_full_text);
  }
  Session* session = dial(sync, now, Session::Kind::message, peer);
  if (session == nullptr) return refuse("all stream sessions are in use");
  session->dial.request_id = message.request_id;

  session->outgoing.push(message.header);
  session->outgoing.push(message.payload);
  session->borrowed = message.borrowed_payload;
  arm_deadline(sync, *session, now + shard.options.swim.stream_timeout);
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

void state_gathered(SyncState& sync) {
  for (Session& session : sync.sessions.constructed()) {
    if (session.output == Session::Output::gathering) session.output = Session::Output::gathered;
  }
  schedule(sync);
}

}  // namespace starling
