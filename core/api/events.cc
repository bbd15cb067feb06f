#include "core/api/events.h"

#include <utility>

namespace starling {

bool EventWriter::send_record(Bytes record) {
  const bool written = ring_.write(record);
  sent_ |= written;
  return written;
}

bool EventWriter::has_headroom() const {
  return ring_.space() > ring_.record_bytes_max() / 2;
}

Event decode_event(Bytes record) {
  return {EventRecords::header_of(record), EventRecords::read(record)};
}

std::string_view to_text(CommandResult result) {
  switch (result) {
    case CommandResult::ok:
      return "ok";
    case CommandResult::refused:
      return "connection failed";
    case CommandResult::timed_out:
      return "timed out";
    case CommandResult::peer_error:
      return "peer returned an error";
    case CommandResult::bad_response:
      return "cannot decode the peer's response";
    case CommandResult::versions:
      return "protocol versions do not overlap";
    case CommandResult::not_alive:
      return "not possible after leave or shutdown";
    case CommandResult::leave_in_progress:
      return "leave already in progress";
    case CommandResult::broadcast_timeout:
      return "timeout while waiting for the broadcast";
    case CommandResult::too_large:
      return "too large";
    case CommandResult::not_hosted:
      return "no hosted member has this name";
    case CommandResult::name_taken:
      return "name is in use by another live member";
    case CommandResult::key_refused:
      return "key refused";
    case CommandResult::no_capacity:
      return "capacity reached";
    case CommandResult::already_responded:
      return "response already sent";
    case CommandResult::too_late:
      return "response is past the deadline";
    case CommandResult::hosting_full:
      return "hosted member limit reached";
    case CommandResult::no_recipient:
      return "no matching live starling peer";
    case CommandResult::wrong_protocol:
      return "not available with this cluster protocol";
    case CommandResult::not_admitted:
      return "admission callback refused the peer's members";
  }
  std::unreachable();
}

std::string_view to_text(TraceKind kind) {
  switch (kind) {
    case TraceKind::probe:
      return "probe";
    case TraceKind::probe_acked:
      return "probe-acked";
    case TraceKind::probe_indirect:
      return "probe-indirect";
    case TraceKind::probe_stream_acked:
      return "probe-stream-acked";
    case TraceKind::probe_failed:
      return "probe-failed";
    case TraceKind::suspect_started:
      return "suspect-started";
    case TraceKind::suspect_confirmed:
      return "suspect-confirmed";
    case TraceKind::suspect_timed_out:
      return "suspect-timed-out";
    case TraceKind::refuted:
      return "refuted";
    case TraceKind::member_alive:
      return "member-alive";
    case TraceKind::member_dead:
      return "member-dead";
    case TraceKind::member_left:
      return "member-left";
    case TraceKind::member_reaped:
      return "member-reaped";
    case TraceKind::conflict:
      return "conflict";
    case TraceKind::alive_ignored:
      return "alive-ignored";
    case TraceKind::packet_dropped:
      return "packet-dropped";
    case TraceKind::message_dropped:
      return "message-dropped";
    case TraceKind::stream_failed:
      return "stream-failed";
    case TraceKind::stale_envelope:
      return "stale-envelope";
    case TraceKind::clock_disputed:
      return "clock-disputed";
    case TraceKind::clock_wrong:
      return "clock-wrong";
    case TraceKind::clock_set_back:
      return "clock-set-back";
    case TraceKind::push_pull_sent:
      return "push-pull-sent";
    case TraceKind::push_pull_served:
      return "push-pull-served";
    case TraceKind::push_pull_refused:
      return "push-pull-refused";
    case TraceKind::sync_ended:
      return "sync-ended";
    case TraceKind::health_changed:
      return "health-changed";
    case TraceKind::queue_warning:
      return "queue-warning";
    case TraceKind::intent_refuted:
      return "intent-refuted";
    case TraceKind::event_dropped:
      return "event-dropped";
    case TraceKind::query_seen:
      return "query-seen";
    case TraceKind::reply_received:
      return "reply-received";
    case TraceKind::reply_unmatched:
      return "reply-unmatched";
    case TraceKind::reply_relayed:
      return "reply-relayed";
    case TraceKind::flap:
      return "flap";
    case TraceKind::reconnect:
      return "reconnect";
    case TraceKind::query_for_others:
      return "query-for-others";
    case TraceKind::quorum_result:
      return "quorum-result";
    case TraceKind::heartbeat_failed:
      return "heartbeat-failed";
    case TraceKind::host_failed:
      return "host-failed";
    case TraceKind::heartbeat_resumed:
      return "heartbeat-resumed";
    case TraceKind::dry_run_failure:
      return "dry-run-failure";
    case TraceKind::path_degraded:
      return "path-degraded";
    case TraceKind::path_recovered:
      return "path-recovered";
    case TraceKind::process_ended:
      return "process-ended";
    case TraceKind::member_refused:
      return "member-refused";
    case TraceKind::transfer_stalled:
      return "transfer-stalled";
    case TraceKind::run_reverted:
      return "run-reverted";
    case TraceKind::backfill_incomplete:
      return "backfill-incomplete";
    case TraceKind::quorum_short:
      return "quorum-short";
    case TraceKind::path_narrow:
      return "path-narrow";
    case TraceKind::payload_dropped:
      return "payload-dropped";
  }
  std::unreachable();
}

}  // namespace starling
