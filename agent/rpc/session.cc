#include "agent/rpc/session.h"

#include <algorithm>
#include <array>

#include "agent/loop/event_loop.h"
#include "agent/rpc/bench_messages.h"
#include "agent/rpc/explain_messages.h"
#include "member/base/go_text.h"

namespace starling::agent {
namespace {

// Time budget per loop iteration for pipelined requests.
constexpr Duration requests_time_max = std::chrono::milliseconds(5);
// A buffer above this capacity is freed when it is empty.
constexpr std::size_t retained_bytes_max = 4U << 20;

// Deduces a command's body type from its handler.
template <class Request, class Done>
Request request_of(void (Backend::*)(const Request&, Done));
template <class Session, class Request>
Request request_of(void (Session::*)(const Request&));

}  // namespace

// Marks a request as pending and returns its completion callback. The callback calls
// respond(session, results...), unless the client has disconnected.
template <class Respond>
auto RpcSession::later(Respond respond) {
  pending_ = true;
  return [weak = weak_from_this(), respond](const auto&... results) {
    const std::shared_ptr<RpcSession> session = weak.lock();
    if (!session || session->closing_) return;
    respond(*session, results...);
    session->pending_ = false;
    session->waits_for_sending_ = !session->processing_;
    session->on_output_();
  };
}

auto RpcSession::answer() {
  return later([](RpcSession& session, const auto& body, const std::string& error) {
    session.respond(error);
    RpcWriter out(session.output_);
    write_value(out, body);
  });
}

struct RpcSession::Command {
  std::string_view name;
  bool has_body;
  void (*run)(RpcSession& session, std::string_view body);
  bool response_has_body = false;

  constexpr Command answered() const { return {name, has_body, run, true}; }
  template <void (RpcSession::*method)()>
  static constexpr Command bare(std::string_view name) {
    return {name, false, [](RpcSession& session, std::string_view) { (session.*method)(); }};
  }
  // For a command with a request body. `method` is a session method, or a backend method whose
  // response has no body.
  template <auto method>
  static constexpr Command with_body(std::string_view name) {
    return {name, true, [](RpcSession& session, std::string_view body) {
              decltype(request_of(method)) request;
              if (!session.read_body(body, request)) return;
              if constexpr (std::is_invocable_v<decltype(method), RpcSession&, decltype(request)>) {
                (session.*method)(request);
              } else {
                (session.backend_.*method)(request, session.begin());
              }
            }};
  }
  // For a backend method whose response has a body.
  template <auto method>
  static constexpr Command with_answer(std::string_view name) {
    return {name, true,
            [](RpcSession& session, std::string_view body) {
              decltype(request_of(method)) request;
              if (!session.read_body(body, request)) return;
              (session.backend_.*method)(request, session.answer());
            },
            true};
  }
};

std::span<const RpcSession::Command> RpcSession::all_commands() {
  static constexpr std::array<Command, 35> commands{{
      Command::with_body<&RpcSession::handshake>("handshake"),
      Command::with_body<&RpcSession::auth>("auth"),
      {"event", true, [](RpcSession& session, std::string_view body) { session.event(body); }},
      Command::with_body<&Backend::force_leave>("force-leave"),
      Command::with_body<&RpcSession::join>("join").answered(),
      Command::bare<&RpcSession::members>("members").answered(),
      Command::with_body<&RpcSession::members_filtered>("members-filtered").answered(),
      Command::with_body<&RpcSession::query>("query"),
      Command::with_body<&RpcSession::respond_to_query>("respond"),
      Command::with_body<&RpcSession::stream>("stream"),
      Command::with_body<&RpcSession::follow>("follow"),
      Command::with_body<&RpcSession::publish_ordered>("publish").answered(),
      Command::with_body<&RpcSession::commit>("commit"),
      Command::with_body<&RpcSession::topics>("topics").answered(),
      Command::with_body<&RpcSession::monitor>("monitor"),
      Command::with_body<&RpcSession::stop>("stop"),
      Command::bare<&RpcSession::leave>("leave"),
      Command::with_body<&Backend::change_tags>("tags"),
      Command::with_body<&Backend::host_member>("host-member"),
      Command::with_body<&Backend::update_check>("check-update"),
      Command::with_body<&Backend::unhost_member>("unhost-member"),
      Command::with_body<&Backend::change_member_tags>("member-tags"),
      Command::bare<&RpcSession::cells>("cells").answered(),
      Command::bare<&RpcSession::hosted>("hosted").answered(),
      Command::with_body<&RpcSession::change_keys>("install-key").answered(),
      Command::with_body<&RpcSession::change_keys>("use-key").answered(),
      Command::with_body<&RpcSession::change_keys>("remove-key").answered(),
      Command::bare<&RpcSession::list_keys>("list-keys").answered(),
      Command::with_body<&RpcSession::list_keys_signed>("list-keys-signed").answered(),
      Command::bare<&RpcSession::stats>("stats").answered(),
      Command::with_body<&RpcSession::coordinate>("get-coordinate").answered(),
      Command::with_answer<&Backend::explain>("explain"),
      Command::with_answer<&Backend::trace_event>("trace-event"),
      Command::with_body<&RpcSession::kv_request>("kv").answered(),
      Command::with_answer<&Backend::bench>("bench"),
  }};
  return commands;
}

std::vector<std::string_view> RpcSession::command_names() {
  std::vector<std::string_view> names;
  for (const Command& command : all_commands()) names.push_back(command.name);
  return names;
}

void RpcSession::run_command(const Command& command, std::string_view body) {
  if (authorize("rpc", command.name, command.response_has_body)) command.run(*this, body);
}

const RpcSession::Command* RpcSession::command_named(std::string_view name) {
  const std::span<const Command> commands = all_commands();
  const auto at = std::ranges::find(commands, name, &Command::name);
  return at == commands.end() ? nullptr : &*at;
}

RpcSession::~RpcSession() {
  events_.session = publications_->session = commits_->session = nullptr;
  forget_queries();
  if (monitor_ != 0) backend_.log().forget(monitor_);
}

void RpcSession::receive(std::string_view bytes) {
  if (closing_) return;
  input_.erase(0, std::exchange(consumed_, 0));
  input_.append(bytes);
  process();
}

void RpcSession::end_input() {
  input_ended_ = true;
  process();
}

void RpcSession::end_requests() {
  input_.clear();
  consumed_ = scanned_ = 0;
  scanner_.reset();
  end_input();
}

void RpcSession::sent(std::size_t bytes) {
  output_sent_ += bytes;
  if (output_sent_ == output_.size()) {
    output_.clear();
    if (output_.capacity() > retained_bytes_max) output_.shrink_to_fit();
    output_sent_ = 0;
    if (dropped_ > 0) {
      const std::uint64_t dropped = std::exchange(dropped_, 0);
      backend_.log().count_limit("rpc_output", "client=" + peer_, dropped);
    }
  } else if (output_sent_ >= std::max(output().size(), listing_bytes_max)) {
    output_.erase(0, output_sent_);
    output_sent_ = 0;
  }
  if (listing_) continue_listing();
  if (consumer_.sent(buffered())) streams_.report_missed();
  if (buffered() <= Backpressure::full_bytes / 2) streams_.pull();
  process();
}

void RpcSession::close(std::string_view why) {
  if (closing_) return;
  closing_ = true;
  streams_.close_all();
  forget_queries();
  if (monitor_ != 0) backend_.log().forget(std::exchange(monitor_, 0));
  if (!why.empty()) {
    backend_.log().refused("rpc-client-closed").err("agent.ipc: closing client {}: {}", peer_, why);
  }
  on_output_();
}

void RpcSession::process() {
  if (processing_) return;
  processing_ = true;
  waits_for_sending_ = blocked_ = false;
  publish_time_.reset();
  const Instant until = EventLoop::now() + requests_time_max;
  while (!busy() && !requests_wait_ && !input().empty()) {
    // Events are not timed: the size of one read bounds their number.
    if (scanned_ == 0 && awaits_body_ == nullptr && handshaken_ &&
        privilege() == Privilege::admin && take_whole_event())
      continue;
    if (!take_value()) break;
    requests_wait_ = !input().empty() && EventLoop::now() >= until;
  }
  if (std::exchange(events_unflushed_, false)) backend_.flush_events();
  if (commands_uncounted_ > 0) {
    backend_.count("agent.ipc.command", std::exchange(commands_uncounted_, 0));
  }
  processing_ = false;
  if (requests_wait_) return on_output_();
  if (input_ended_ && !busy()) close("");
}

bool RpcSession::take_value() {
  const auto taken = scanner_.scan(as_bytes(input()).subspan(scanned_));
  if (!taken) {
    close("failed to decode request: " + std::string(to_text(taken.error().fault)));
    return false;
  }
  scanned_ += *taken;
  if (!within_size_limit() || !scanner_.complete()) return false;
  const std::string_view value = input().substr(0, scanned_);
  if (const Command* const command = awaits_body_) {
    run_command(*command, value);
    if (!blocked_) awaits_body_ = nullptr;
  } else {
    on_header(value);
  }
  if (blocked_) return false;
  // The bound matters if the command has shut the server down, which clears the input.
  consumed_ = std::min(input_.size(), consumed_ + std::exchange(scanned_, 0));
  scanner_.reset();
  if (awaits_body_ == nullptr) ++requests_taken_;
  if (large_permit_) {
    large_permit_.reset();
    input_.erase(0, std::exchange(consumed_, 0));
    input_.shrink_to_fit();
  }
  return true;
}

void RpcSession::on_header(std::string_view value) {
  if (const auto decoded = decode_into(as_bytes(value), header_); !decoded) {
    close("failed to decode request header: " + std::string(to_text(decoded.error().fault)));
    return;
  }
  // Only events may start while events are pending.
  blocked_ = events_.pending() && header_.command != "event";
  if (blocked_) return;
  ++commands_uncounted_;
  const bool greeting = header_.command == "handshake";
  if (!handshaken_ && !greeting) {
    respond("Handshake required");
    close("no handshake");
    return;
  }
  // As in Serf, the body of a rejected request is read as the next header, so the client receives
  // the error twice.
  if (privilege() == Privilege::none && !greeting && header_.command != "auth") {
    backend_.log()
        .refused("rpc-not-authenticated")
        .warn("agent.ipc: Client is not authenticated: client={}", peer_);
    respond("Authentication required");
    return;
  }
  const Command* const command = command_named(header_.command);
  if (command == nullptr) {
    respond("Unsupported command");
    close("command " + go_quote(header_.command) + " not recognized");
    return;
  }
  if (command->has_body) {
    awaits_body_ = command;
  } else {
    run_command(*command, {});
  }
}

template <class Request>
bool RpcSession::read_body(std::string_view body, Request& request) {
  const auto decoded = decode_into(as_bytes(body), request);
  if (!decoded) close_invalid(decoded.error());
  return decoded.has_value();
}

void RpcSession::close_invalid(const WireError& error) {
  close(fmt::format("failed to decode {} request, field {}: {}", header_.command,
                    go_quote(error.field), to_text(error.fault)));
}

Backend::Done RpcSession::begin() {
  return later([](RpcSession& session, const std::string& error) { session.respond(error); });
}

void RpcSession::respond(std::string_view error) {
  append_response(output_, header_.sequence, error, {});
  on_output_();
}

void RpcSession::handshake(const HandshakeRequest& request) {
  if (handshaken_) return respond("Handshake already performed");
  if (request.version != 1) return respond("Unsupported IPC version");
  handshaken_ = true;
  respond("");
}

void RpcSession::auth(const AuthRequest& request) {
  if (!pace_.hold || access_.tokens.bypasses_throttle(request.key)) {
    compare_token(request.key);
    return;
  }
  pace_.hold(later([key = request.key](RpcSession& session) {
    if (session.compare_token(key) && session.pace_.right) session.pace_.right();
  }));
}

void RpcSession::kv_request(const KvRequest& request) {
  if (authorize("kv", request.operation, true)) backend_.kv(request, answer());
}

void RpcSession::join(const JoinRequest& request) {
  backend_.join(request,
                later([](RpcSession& session, std::size_t count, const std::string& error) {
                  session.respond(error);
                  append(session.output_, JoinResponseBody{static_cast<std::int64_t>(count)});
                }));
}

void RpcSession::leave() {
  backend_.log().routine("leave").info("agent.ipc: Graceful leave triggered");
  backend_.leave(begin());
}

void RpcSession::change_keys(const KeyRequestBody& request) {
  backend_.change_keys(*key_change_from(header_.command), request.key, answer());
}

void RpcSession::cells() {
  backend_.cells(answer());
}

void RpcSession::list_keys() {
  backend_.list_keys({}, answer());
}

void RpcSession::list_keys_signed(const KeyRequestBody& request) {
  backend_.list_keys(request.key, answer());
}

void RpcSession::stats() {
  backend_.stats(later([](RpcSession& session, Stats stats) {
    if (session.privilege() != Privilege::admin) stats["event_handlers"].clear();
    session.respond("");
    append_stats(session.output_, stats);
  }));
}

void RpcSession::coordinate(const CoordinateRequest& request) {
  backend_.coordinate(request,
                      later([](RpcSession& session, const std::optional<Coordinate>& known) {
                        session.respond("");
                        append_coordinate(session.output_, known);
                      }));
}

void RpcSession::monitor(const MonitorRequest& request) {
  const auto level = log_level_from(request.log_level);
  if (!level) return respond("Unknown log level: " + to_upper(request.log_level));
  if (monitor_ != 0) return respond("Monitor already exists");
  respond("");
  monitor_sequence_ = header_.sequence;
  const auto show = [this, level = *level](const LogLine& line) {
    if (line.level < level) return;
    add_record(monitor_sequence_, [&](std::string& out) { append(out, LogRecord{line.text}); });
  };
  for (const LogLine& line : backend_.log().ring()) show(line);
  monitor_ = backend_.log().listen(show);
}

void RpcSession::stop(const StopRequest& request) {
  if (monitor_ != 0 && request.stop == monitor_sequence_) {
    backend_.log().forget(std::exchange(monitor_, 0));
  }
  streams_.close(request.stop);
  respond("");
}

void RpcSession::query(const QueryRequest& request) {
  const std::uint64_t sequence = header_.sequence;
  const std::uint64_t number = ++last_query_;
  const auto record = [weak = weak_from_this(), sequence](QueryRecord what) {
    if (const auto session = weak.lock()) session->add_query_record(sequence, what);
  };
  QueryCallbacks callbacks;
  callbacks.on_ack = [record](std::string_view from) {
    record({.from = std::string(from), .payload = {}, .type = "ack"});
  };
  callbacks.on_response = [record](std::string_view from, std::string_view payload) {
    record({.from = std::string(from), .payload = std::string(payload), .type = "response"});
  };
  callbacks.on_incomplete = [record](std::string_view cell, std::string_view reason) {
    record({.from = std::string(cell), .payload = std::string(reason), .type = "incomplete"});
  };
  callbacks.on_done = [weak = weak_from_this(), number, record] {
    if (const auto session = weak.lock()) session->queries_.erase(number);
    record({.from = {}, .payload = {}, .type = "done"});
  };
  queries_.emplace(number, QueryTicket{});
  const QueryTicket ticket = backend_.send_query(
      request, std::move(callbacks), later([number](RpcSession& session, const std::string& error) {
        if (!error.empty()) session.queries_.erase(number);
        session.respond(error);
      }));
  if (const auto at = queries_.find(number); at != queries_.end()) at->second = ticket;
}

void RpcSession::add_query_record(std::uint64_t sequence, const QueryRecord& record) {
  if (closing_ || record.type == "ack" || record.type == "response") {
    add_record(sequence, [&](std::string& out) { append(out, record); });
    return;
  }
  // Even a slow client must learn how its query has ended.
  append(record_output(), ResponseHeader{.error = "", .sequence = sequence});
  append(record_output(), record);
  on_output_();
}

void RpcSession::forget_queries() {
  for (const auto& [number, ticket] : std::exchange(queries_, {})) backend_.forget_query(ticket);
}

void RpcSession::respond_to_query(const RespondRequest& request) {
  const std::optional<std::uint64_t> query = streams_.query(request.id);
  if (!query) return respond("No pending queries matching ID");
  backend_.respond_to_query(*query, request.payload.value_or(""), begin());
}

bool RpcSession::add_record(std::uint64_t sequence,
                            const std::function<void(std::string&)>& append_body) {
  if (closing_) return true;
  if (consumer_.overflows(buffered())) {
    ++dropped_;
    return false;
  }
  std::string& out = record_output();
  append(out, ResponseHeader{.error = "", .sequence = sequence});
  append_body(out);
  on_output_();
  return true;
}

void RpcSession::publish(const HandlerEvent& event, bool coalesce) {
  streams_.publish(event, coalesce);
}
void RpcSession::publish(const KvChange& change) {
  streams_.publish(change);
  close_if_records_dropped();
}

// Subscribers to KV changes rely on a complete stream. If a record was dropped,
// disconnect the client, so that it notices and can resume.
void RpcSession::close_if_records_dropped() {
  if (streams_.has_gaps()) close("too slow: KV changes were dropped");
}

}  // namespace starling::agent
