#include "node/member/join/joiner.h"

#include <cerrno>

#include "core/base/errno_text.h"
#include "node/member/base/address_text.h"
#include "wire/aead.h"

namespace starling::member {
namespace {

// Describes a rejected response, using memberlist's message where one exists.
std::string bad_response_text(const std::string& remote, const WireError& error,
                              std::string_view text) {
  if (const std::string_view known = encryption_error_text(error); !known.empty()) {
    return std::string(known);
  }
  const bool ended =
      std::string_view(error.layer) == "stream" && error.fault == WireFault::truncated;
  if (ended) return "EOF";
  if (!text.empty()) return std::string(text);
  return format_text("invalid response from {}: {}, {}", remote, error.layer, to_text(error.fault));
}

std::string failure_text(const Endpoint& endpoint, const events::Done& answer) {
  const std::string remote = format_endpoint(endpoint);
  std::string why;
  switch (answer.result) {
    case CommandResult::refused:
      why = answer.number == ECONNRESET ? "read tcp " : "dial tcp ";
      why += remote + (answer.number == ECONNRESET ? ": read: " : ": connect: ") +
             errno_text(static_cast<int>(answer.number));
      break;
    case CommandResult::timed_out:
      why = "dial tcp " + remote + ": i/o timeout";
      break;
    case CommandResult::peer_error:
      why = "remote error: " + std::string(answer.text);
      break;
    case CommandResult::bad_response:
      why = bad_response_text(remote, answer.error, answer.text);
      break;
    case CommandResult::versions:
      why = format_text("{}: {}; to view the cluster without joining, run 'starling inspect {}'",
                        to_text(answer.result), answer.text, remote);
      break;
    default:
      why = std::string(to_text(answer.result));
      if (!answer.text.empty()) why += ": " + std::string(answer.text);
      break;
  }
  return "Failed to join " + format_address(endpoint.address) + ": " + why;
}

}  // namespace

std::string join_errors(const std::vector<std::string>& errors) {
  if (errors.empty()) return "";
  std::string text = std::to_string(errors.size()) +
                     (errors.size() == 1 ? " error occurred:\n" : " errors occurred:\n");
  for (const std::string& error : errors) text += "\t* " + error + "\n";
  return text + "\n";
}

void Joiner::join(std::vector<std::string> targets, bool replay, Done done) {
  std::string listed;
  for (const std::string& target : targets) {
    if (&target != targets.data()) listed += ' ';
    listed += target;
  }
  context_.log.routine("join").info("agent: joining: [{}] replay: {}", listed, replay);
  Attempt attempt;
  attempt.targets = std::move(targets);
  attempt.replay = replay;
  attempt.done = std::move(done);
  attempts_.add(std::move(attempt));
}

// Advances the current attempt: tries the next endpoint, resolves the next target, or finishes.
void Joiner::advance() {
  Attempt& attempt = attempts_.current();
  if (attempt.next_endpoint < attempt.endpoints.size()) return try_endpoint();
  if (attempt.refused || attempt.next_target >= attempt.targets.size()) return finish();
  const std::string target = attempt.targets[attempt.next_target++];
  const auto resolved = [this, target](const Lookup::Answer& answer) {
    Attempt& current = attempts_.current();
    current.next_endpoint = 0;
    current.endpoints.clear();
    if (answer) {
      current.endpoints = answer->endpoints;
      current.node_name = answer->node_name;
    } else {
      current.errors.push_back("Failed to resolve " + target + ": " + answer.error());
      context_.log.routine("join-failed").warn("memberlist: {}", current.errors.back());
    }
    advance();
  };
  context_.host.resolve({.target = target, .default_port = default_port_, .done = resolved});
}

void Joiner::try_endpoint() {
  Attempt& attempt = attempts_.current();
  const Endpoint endpoint = attempt.endpoints[attempt.next_endpoint++];
  const commands::Join join{.at = endpoint, .ignore_old = !attempt.replay};
  context_.log.routine("join").debug("memberlist: Initiating push/pull sync with: {} {}",
                                     attempt.node_name, format_endpoint(endpoint));
  context_.commands.send(join, [this, endpoint](const events::Done& answer) {
    Attempt& current = attempts_.current();
    if (answer.result == CommandResult::ok) {
      ++current.reached;
    } else if (answer.result == CommandResult::not_alive) {
      current.refused = true;
      current.endpoints.clear();
      current.errors.assign(1, "Serf can't Join after Leave or Shutdown");
    } else {
      current.timed_out |= answer.result == CommandResult::timed_out;
      current.errors.push_back(failure_text(endpoint, answer));
      context_.log.routine("join-failed").debug("memberlist: {}", current.errors.back());
      if (current.errors.back().ends_with(": EOF")) {
        context_.log.routine("join-failed")
            .warn(
                "memberlist: Stream closed without a response: {} has a different cluster label or "
                "is not a cluster member",
                format_endpoint(endpoint));
      }
    }
    advance();
  });
}

void Joiner::finish() {
  const auto conclude = [this] {
    attempts_.end([this](const Attempt& attempt) {
      std::string error;
      if (attempt.reached == 0 && attempt.refused) {
        error = attempt.errors.front();
      } else if (attempt.reached == 0) {
        error = join_errors(attempt.errors);
      }
      if (attempt.reached > 0)
        context_.log.routine("join").info("agent: joined: {} nodes", attempt.reached);
      if (!error.empty())
        context_.log.routine("join-failed").warn("agent: error joining: {}", error);
      if (attempt.reached > 0 && on_success_) on_success_(attempt.errors.empty());
      attempt.done(attempt.reached,
                   {attempt.timed_out ? ErrorCode::timeout : ErrorCode::failed, error});
    });
  };
  if (attempts_.current().reached == 0) return conclude();
  context_.commands.send(commands::Announce{}, [conclude](const events::Done&) { conclude(); });
}

}  // namespace starling::member
