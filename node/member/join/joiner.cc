#include "node/member/join/joiner.h"

#include <cerrno>

#include "core/base/errno_text.h"
#include "node/member/base/address_text.h"
#include "wire/aead.h"

namespace starling::member {
namespace {

bool is_end_of_stream(const WireError& error) {
  return std::string_view(error.layer) == "stream" && error.fault == WireFault::truncated;
}

// Describes a rejected response, using memberlist's message where one exists.
std::string bad_response_text(const std::string& remote, const WireError& error,
                              std::string_view text) {
  if (const std::string_view known = encryption_error_text(error); !known.empty()) {
    return std::string(known);
  }
  if (is_end_of_stream(error)) return "EOF";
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

struct Joiner::Attempt {
  struct Target {
    std::string node_name;
    std::size_t steps_left = 1;  // the lookup, and then the dials
    bool reached = false;
    std::vector<std::string> errors;
  };
  Request request;
  std::vector<Target> targets;  // those whose lookup has started
  std::deque<std::pair<std::size_t, Endpoint>> undialed;
  std::size_t running = 0, reached = 0;
  ErrorCode code = ErrorCode::failed;
  Timers::Id next_step = 0;
};

Joiner::Joiner(Context& context, JoinMonitor& monitor, const EngineOptions& options)
    : context_(context),
      monitor_(monitor),
      default_port_(options.bind_port()),
      steps_max_(std::clamp<std::size_t>(options.capacity.streams_max / 2, 2, 16)) {}

void Joiner::start_step(std::function<void()> step) {
  if (steps_ == steps_max_) return waiting_.push_back(std::move(step));
  ++steps_;
  step();
}

// The next step starts from a timer, because a lookup can end during its call.
void Joiner::end_step() {
  if (waiting_.empty()) return void(--steps_);
  context_.timers.after({}, std::move(waiting_.front()));
  waiting_.pop_front();
}

void Joiner::dial(const Endpoint& endpoint, bool replay, CommandQueue::OnDone done) {
  start_step([=, this] {
    context_.commands.send(commands::Join{.at = endpoint, .ignore_old = !replay},
                           [this, done](const events::Done& answer) {
                             end_step();
                             done(answer);
                           });
  });
}

void Joiner::join(Request request) {
  std::string listed;
  for (const std::string& target : request.targets) {
    if (&target != request.targets.data()) listed += ' ';
    listed += target;
  }
  context_.log.routine("join").info("agent: joining: [{}] replay: {}", listed, request.replay);
  const auto attempt = std::make_shared<Attempt>();
  attempt->request = std::move(request);
  attempt->request.replay |= has_joined();
  advance(attempt);
}

// Dials the next address, resolves the next target, or finishes.
void Joiner::advance(const AttemptPtr& attempt) {
  context_.timers.cancel(std::exchange(attempt->next_step, 0));
  if (attempt->undialed.empty() && attempt->targets.size() == attempt->request.targets.size()) {
    if (attempt->running > 0) return;
    if (attempt->reached == 0) return conclude(*attempt);
    context_.commands.send(commands::Announce{},
                           [this, attempt](const events::Done&) { conclude(*attempt); });
    return;
  }
  // One join leaves half of the steps to others.
  if (++attempt->running < steps_max_ / 2)
    attempt->next_step = context_.timers.after(step_delay, [this, attempt] { advance(attempt); });
  if (attempt->undialed.empty()) {
    attempt->targets.emplace_back();
    return start_step(
        [this, attempt, target = attempt->targets.size() - 1] { resolve(attempt, target); });
  }
  const auto [target, endpoint] = attempt->undialed.front();
  attempt->undialed.pop_front();
  try_endpoint(attempt, target, endpoint);
}

void Joiner::resolve(const AttemptPtr& attempt, std::size_t target) {
  const auto resolved = [this, attempt, target](const Lookup::Answer& answer) {
    end_step();
    Attempt::Target& state = attempt->targets[target];
    if (answer) {
      state.node_name = answer->node_name;
      state.steps_left += answer->endpoints.size();
      for (const Endpoint& endpoint : answer->endpoints)
        attempt->undialed.emplace_back(target, endpoint);
    } else {
      state.errors.push_back("Failed to resolve " + attempt->request.targets[target] + ": " +
                             answer.error());
      context_.log.routine("join-failed").warn("memberlist: {}", state.errors.back());
    }
    on_step_done(attempt, target);
  };
  context_.resolve({.target = attempt->request.targets[target],
                    .default_port = default_port_,
                    .done = resolved});
}

void Joiner::try_endpoint(const AttemptPtr& attempt, std::size_t target, const Endpoint& endpoint) {
  context_.log.routine("join").debug("memberlist: Initiating push/pull sync with: {} {}",
                                     attempt->targets[target].node_name, format_endpoint(endpoint));
  dial(endpoint, attempt->request.replay, [=, this](const events::Done& answer) {
    Attempt::Target& state = attempt->targets[target];
    if (answer.result == CommandResult::ok) {
      ++attempt->reached;
      state.reached = true;
      return on_step_done(attempt, target);
    }
    if (answer.result == CommandResult::timed_out) attempt->code = ErrorCode::timeout;
    if (answer.result == CommandResult::not_alive) attempt->code = ErrorCode::stopped;
    state.errors.push_back(failure_text(endpoint, answer));
    context_.log.routine("join-failed").debug("memberlist: {}", state.errors.back());
    if (answer.result == CommandResult::bad_response && is_end_of_stream(answer.error)) {
      context_.log.routine("join-failed")
          .warn(
              "memberlist: Stream closed without a response: {} has a different cluster label or "
              "is not a cluster member; if it runs in a cell, set the option cell",
              format_endpoint(endpoint));
    }
    on_step_done(attempt, target);
  });
}

void Joiner::on_step_done(const AttemptPtr& attempt, std::size_t target) {
  --attempt->running;
  Attempt::Target& state = attempt->targets[target];
  if (--state.steps_left == 0 && attempt->request.on_target)
    attempt->request.on_target(target, state.reached);
  advance(attempt);
}

void Joiner::conclude(const Attempt& attempt) {
  std::vector<std::string> errors;
  for (const Attempt::Target& target : attempt.targets)
    errors.insert(errors.end(), target.errors.begin(), target.errors.end());
  if (attempt.reached > 0) {
    context_.log.routine("join").info("agent: joined: {} nodes", attempt.reached);
    monitor_.on_join(errors.empty() && !attempt.request.partial);
    return attempt.request.done(attempt.reached, {});
  }
  const Error error(attempt.code, join_errors(errors));
  if (!error.empty())
    context_.log.routine("join-failed").warn("agent: error joining: {}", error.text);
  attempt.request.done(0, error);
}

}  // namespace starling::member
