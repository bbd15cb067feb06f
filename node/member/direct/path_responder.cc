#include "node/member/direct/path_responder.h"

namespace starling::member {

PathReport path_report_of(const Explanation& explanation) {
  if (!explanation.observed) return {};
  return {.observed = true,
          .state = explanation.path,
          .detect_in_effect = explanation.detect_in_effect,
          .round_trip = explanation.round_trip,
          .heartbeat_loss_percent = explanation.heartbeat_loss_percent,
          .relay = explanation.path == PathState::indirect ? explanation.relay : Endpoint{}};
}

PathResponder::PathResponder(Context& context, DirectDispatcher& dispatcher)
    : context_(context), dispatcher_(dispatcher) {
  dispatcher_.read({DirectMessageKind::path_request},
                   [this](const ReplyTo& from, Bytes message) { on_request(from, message); });
}

void PathResponder::on_request(const ReplyTo& from, Bytes message) {
  const auto request = read_message<PathRequestMessage>(message);
  if (!request) return;
  if (lookups_ == lookups_max) {
    return context_.log.refused("limit:path_requests")
        .warn("agent: Too many path requests at once");
  }
  ++lookups_;
  context_.commands.send(
      commands::Explain{.name = request->member},
      [this, from, id = request->id](const events::Done& answer) {
        --lookups_;
        const std::optional<Explanation> explanation = decode_explanation(answer.payload);
        if (!explanation) return;
        const std::string report =
            encode_fields(PathReportMessage{.id = id, .report = path_report_of(*explanation)});
        dispatcher_.reply(from, as_bytes(report));
      });
}

}  // namespace starling::member
