#include "agent/api/rpc/session.h"

#include <algorithm>
#include <array>

#include "agent/api/member_filter.h"
#include "agent/base/event_loop.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

// Time budget per loop iteration for pipelined requests.
constexpr Duration requests_time_max = std::chrono::milliseconds(5);
// A buffer above this capacity is freed when it is empty.
constexpr std::size_t retained_bytes_max = 4U << 20;
constexpr std::size_t unauthenticated_output_bytes_max = 16U << 10;

// Deduces a command's body type from its handler.
template <class Session, class Request>
Request request_of(void (Session::*)(const Request&));

// Time budget per loop iteration for selecting members.
constexpr Duration selection_time_max = std::chrono::milliseconds(5);

// For the requests that carry events. In a large translation unit, the compiler would otherwise
// call a function for each byte.
[[gnu::flatten]] void read_inlined(Reader& in, auto& message) {
  read_value(in, message);
}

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

template <auto method>
void RpcSession::run_bare(std::string_view) {
  (this->*method)();
}

template <auto method>
void RpcSession::run_with_body(std::string_view body) {
  if (decltype(request_of(method)) request; read_body(body, request)) (this->*method)(request);
}

void RpcSession::run_command(const Operation& command, std::string_view body) {
  static const std::map<std::string_view, void (RpcSession::*)(std::string_view)> own_handlers{
      {"event", &RpcSession::event},
      {"handshake", &RpcSession::run_with_body<&RpcSession::handshake>},
      {"auth", &RpcSession::run_with_body<&RpcSession::auth>},
      {"members", &RpcSession::run_bare<&RpcSession::members>},
      {"members-filtered", &RpcSession::run_with_body<&RpcSession::members_filtered>},
      {"query", &RpcSession::run_with_body<&RpcSession::query>},
      {"respond", &RpcSession::run_with_body<&RpcSession::respond_to_query>},
      {"stream", &RpcSession::run_with_body<&RpcSession::stream>},
      {"follow", &RpcSession::run_with_body<&RpcSession::follow>},
      {"publish", &RpcSession::run_with_body<&RpcSession::publish_ordered>},
      {"commit", &RpcSession::run_with_body<&RpcSession::commit>},
      {"topics", &RpcSession::run_with_body<&RpcSession::topics>},
      {"monitor", &RpcSession::run_with_body<&RpcSession::monitor>},
      {"stop", &RpcSession::run_with_body<&RpcSession::stop>},
      {"hosted", &RpcSession::run_bare<&RpcSession::hosted>},
      {"install-key", &RpcSession::run_with_body<&RpcSession::change_keys>},
      {"use-key", &RpcSession::run_with_body<&RpcSession::change_keys>},
      {"remove-key", &RpcSession::run_with_body<&RpcSession::change_keys>},
      {"list-keys", &RpcSession::run_bare<&RpcSession::list_keys>},
      {"list-keys-signed", &RpcSession::run_with_body<&RpcSession::list_keys_signed>},
      {"stats", &RpcSession::run_bare<&RpcSession::stats>},
      {"get-coordinate", &RpcSession::run_with_body<&RpcSession::coordinate>},
      {"kv", &RpcSession::run_with_body<&RpcSession::kv_request>},
  };
  if (!authorize(command.privilege, command.response_has_body)) return;
  if (command.serve_rpc == nullptr) return (this->*own_handlers.at(command.rpc))(body);
  const auto done = later([](RpcSession& session, const Error& error, std::string_view response) {
    session.respond(error.text);
    session.output_ += response;
  });
  if (const auto decoded = command.serve_rpc(backend_, as_bytes(body), done); !decoded)
    close_invalid(decoded.error());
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
  } else if (output_sent_ >= std::max(output().size(), listing_bytes_max)) {
    output_.erase(0, output_sent_);
    output_sent_ = 0;
  }
  if (listing_) continue_listing();
  account();
  report_missed();
  if (buffered() <= Backlog::lag_bytes / 2) streams_.pull();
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
  account();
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
  if (const Operation* const command = awaits_body_) {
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
    // These responses must not take the memory that all consumers share.
    if (output().size() > unauthenticated_output_bytes_max) close("too many refused requests");
    return;
  }
  const Operation* const command = rpc_operation(header_.command);
  if (command == nullptr) {
    respond("Unsupported command");
    close("command " + go_quote(header_.command.substr(0, 64)) + " not recognized");
    return;
  }
  if (command->request_has_body) {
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
  if (!request.reads() && !authorize(Privilege::admin, true)) return;
  backend_.kv(request, later([](RpcSession& session, const KvResponse& body, const Error& error) {
                append_response(session.output_, session.header_.sequence, error.text, {},
                                error.code);
                append(session.output_, body);
                session.on_output_();
              }));
}

void RpcSession::change_keys(const KeyRequestBody& request) {
  backend_.change_keys(*key_change_from(header_.command), request.key, answer());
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
    if (admits(line.text.size())) return add_log_line(line.text);
    ++missed_log_lines_;
    report_missed();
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
  callbacks.on_counted_acks = [record](std::string_view cell, std::uint64_t acks) {
    record({.from = std::string(cell), .payload = std::to_string(acks), .type = "counted-acks"});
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
  if (admits_essential(record.payload.size()))
    add_record(sequence, [&](std::string& out) { append(out, record); });
}

void RpcSession::forget_queries() {
  for (const auto& [number, ticket] : std::exchange(queries_, {})) backend_.forget_query(ticket);
}

void RpcSession::respond_to_query(const RespondRequest& request) {
  const std::optional<std::uint64_t> query = streams_.query(request.id);
  if (!query) return respond("No pending queries matching ID");
  backend_.respond_to_query(*query, request.payload.value_or(""), begin());
}

bool RpcSession::admits(std::size_t bytes) {
  if (evicted_) return false;
  if (backlog_.admits(bytes)) return true;
  ++backlogs_.missed_by_clients;
  return false;
}

bool RpcSession::admits_essential(std::size_t bytes) {
  if (!evicted_ && !backlog_.admits_essential(bytes)) {
    backend_.log().count_limit("consumer_backlog", "client=" + peer_);
    evict();
  }
  return !evicted_;
}

void RpcSession::hold_fetched(std::size_t bytes) {
  if (evicted_) return;
  if (bytes <= fetched_.bytes() || fetched_.admits_essential(bytes - fetched_.bytes()))
    return fetched_.resize(evicted_ ? 0 : bytes);
  backend_.log().count_limit("consumer_memory", "client=" + peer_);
  evict();
}

// This can run while the streams are iterated, so it changes nothing else.
void RpcSession::evict() {
  evicted_ = true;
  fetched_.resize(0);
  account();
  on_output_();
}

void RpcSession::report_missed() {
  if (!backlog_.recovers()) return;
  streams_.report_missed();
  if (const std::uint64_t count = std::exchange(missed_log_lines_, 0); count > 0 && monitor_ != 0)
    add_log_line(fmt::format("[WARN] agent.ipc: Slow client missed log lines: count={}", count));
}

void RpcSession::add_log_line(std::string_view text) {
  add_record(monitor_sequence_,
             [&](std::string& out) { append(out, LogRecord{std::string(text)}); });
}

void RpcSession::add_record(std::uint64_t sequence,
                            const std::function<void(std::string&)>& append_body) {
  if (closing_) return;
  std::string& out = record_output();
  append(out, ResponseHeader{.error = "", .sequence = sequence});
  append_body(out);
  account();
  on_output_();
}

void RpcSession::publish(const HandlerEvent& event, bool coalesce) {
  streams_.publish(event, coalesce);
  report_missed();
}
void RpcSession::publish(const UserEventView& event) {
  streams_.publish(event);
  report_missed();
}
void RpcSession::publish(const KvChange& change) {
  streams_.publish(change);
}

// Authentication and authorization.

Privilege RpcSession::privilege() const {
  const bool needs_token = access_.tokens.highest() != Privilege::none;
  const Privilege granted = needs_token ? presented_.highest() : Privilege::admin;
  return access_.read_only ? std::min(granted, Privilege::read) : granted;
}

bool RpcSession::compare_token(std::string_view key) {
  // As in Serf, an agent without a token accepts only the empty one.
  const bool correct = access_.tokens.highest() == Privilege::none
                           ? key.empty()
                           : access_.tokens.verify(key, presented_);
  if (!correct) {
    backend_.log()
        .refused("rpc-wrong-token")
        .warn("agent.ipc: Client sent a wrong token: client={}", peer_);
  }
  respond(correct ? "" : "Invalid authentication token");
  return correct;
}

bool RpcSession::authorize(Privilege required, bool response_has_body) {
  if (privilege() >= required) return true;
  backend_.log()
      .refused("rpc-permission-denied")
      .warn("agent.ipc: Permission denied: client={} command={}", peer_, header_.command);
  respond(permission_error(access_.read_only));
  constexpr char empty_map = '\x80';
  if (response_has_body) output_ += empty_map;
  return false;
}

// Pipelined `event` requests, and the records of user events.

void RpcSession::Events::add(std::uint64_t sequence) {
  if (runs_.empty() || runs_.back().first + runs_.back().count != sequence) {
    runs_.push_back({.first = sequence});
  }
  ++runs_.back().count;
}

void RpcSession::Events::on_done(const Error& error, std::string_view warning) {
  const std::uint64_t sequence = runs_.front().first++;
  if (--runs_.front().count == 0) runs_.pop_front();
  if (session == nullptr) return;
  const bool was_empty = session->output().empty();
  append_response(session->output_, sequence, error.text, warning, error.code);
  if (was_empty) session->on_output_();
}

void RpcSession::Events::on_space() {
  if (session == nullptr) return;
  session->process();
  session->on_output_();
}

// Decodes a whole request without delimiting it first. Any failure leaves the request to the
// general path, which reports errors.
bool RpcSession::take_whole_event() {
  const std::string_view front = input().substr(0, access_.request_bytes_max);
  Reader in(as_bytes(front), "event");
  RequestHeaderView header{.command = header_.command, .sequence = header_.sequence};
  read_inlined(in, header);
  const auto take = [&](auto request) {
    read_inlined(in, request);
    return in.ok() && submit(request, header.sequence);
  };
  const bool taken = header.command == "event" ? take(EventView{})
                                               : header.command == "publish" &&
                                                     !events_.pending() && take(PublishRequest{});
  if (!taken) return blocked_;
  if (std::string_view(header_.command) != header.command) header_.command = header.command;
  header_.sequence = header.sequence;
  consumed_ += front.size() - in.left();
  ++commands_uncounted_;
  ++requests_taken_;
  return true;
}

bool RpcSession::submit(const EventView& event, std::uint64_t sequence) {
  const EventAdmission admission = backend_.submit_event(event, sender_);
  if (admission.status == EventAdmission::Status::queued) {
    events_.add(sequence);
    events_unflushed_ = true;
    return true;
  }
  // An immediate result must not overtake the results of earlier events.
  blocked_ = admission.status == EventAdmission::Status::full || events_.pending();
  if (blocked_) return false;
  append_response(output_, sequence, admission.error.text, {}, admission.error.code);
  on_output_();
  return true;
}

void RpcSession::event(std::string_view body) {
  EventView view;
  EventRequest request;  // for a payload that a view cannot represent, and for errors
  if (!decode_into(as_bytes(body), view)) {
    if (const auto decoded = decode_into(as_bytes(body), request); !decoded) {
      return close_invalid(decoded.error());
    }
    view = view_of(request);
  }
  submit(view, header_.sequence);
}

bool RpcSession::within_size_limit() {
  if (scanned_ <= access_.request_bytes_max) return true;
  const bool is_event = privilege() == Privilege::admin && awaits_body_ != nullptr &&
                        (header_.command == "event" || header_.command == "publish");
  const std::size_t limit =
      std::max(access_.request_bytes_max, is_event ? event_request_bytes_max : 0);
  if (scanned_ > limit) {
    close(fmt::format("request exceeds limit of {} bytes", limit));
    return false;
  }
  if (!large_permit_) large_permit_ = backend_.permit_large_request(sender_);
  blocked_ = !large_permit_;
  return !blocked_;
}

void RpcSession::add_user_event(std::uint64_t stream, const UserEventView& event) {
  const std::size_t before = buffered();
  user_event_encoder_.append(record_output(), stream, event);
  on_event_added(before, true);
}

// Slower senders would not help a replay, and a reader must not affect the cluster.
void RpcSession::on_event_added(std::size_t buffered_before, bool live) {
  account();
  if (live && backlog_.bytes() >= Backlog::lag_bytes && privilege() == Privilege::admin)
    backlog_.report_lag();
  if (buffered_before == 0 || busy()) on_output_();
}

// Member lists, which are selected and encoded in batches.

void RpcSession::members() {
  if (begin_remote_list({})) return;
  listing_ = backend_.members().list();
  begin_list();
}

void RpcSession::hosted() {
  respond_with_members(backend_.cell_members(),
                       [this](const MemberView& member) { return backend_.hosts(member.name); });
}

void RpcSession::members_filtered(const MembersFilteredRequest& request) {
  auto filter = MemberFilter::from(request, std::bind_front(&Backend::retains, &backend_));
  if (!filter) return close("failed to compile a members-filtered expression");
  if (begin_remote_list(request)) return;
  // Shared, because std::function must be copyable.
  const auto shared = std::make_shared<MemberFilter>(std::move(*filter));
  const auto selector = [shared](const MemberView& member) { return shared->matches(member); };
  respond_with_members(request.cell_only ? backend_.cell_members() : backend_.members(), selector,
                       [shared] { shared->clear_cache(); });
}

void RpcSession::respond_with_members(MembersMirror& members, MemberSelector selector,
                                      std::function<void()> next_batch) {
  listing_ = members.list();
  selector_ = std::move(selector);
  next_batch_ = std::move(next_batch);
  continue_work();
}

void RpcSession::continue_work() {
  if (closing_) selector_ = nullptr;
  if (closing_) remote_list_.reset();
  if (remote_list_) continue_remote_list();
  if (std::exchange(requests_wait_, false)) process();
  if (!selector_) return;
  if (listing_->lost()) return close_lost_list();
  if (next_batch_) next_batch_();
  const Instant until = EventLoop::now() + selection_time_max;
  if (listing_->select(selector_, [&] { return EventLoop::now() >= until; })) return on_output_();
  selector_ = nullptr;
  next_batch_ = nullptr;
  begin_list();
}

bool RpcSession::begin_remote_list(const MembersFilteredRequest& request) {
  auto body = backend_.remote_members(request);
  if (!body) return false;
  body->on_wake([this] {
    remote_list_->ready = true;
    on_output_();
  });
  remote_list_ = RemoteList{std::move(body)};
  return true;
}

void RpcSession::continue_remote_list() {
  if (!remote_list_->ready || output().size() >= listing_bytes_max) return;
  std::string chunk;
  const ChunkSource::Then then = remote_list_->body->read(chunk);
  remote_list_->ready = then == ChunkSource::Then::more;
  if (then == ChunkSource::Then::failed) {
    if (remote_list_->begun) return close(chunk);
    append_response(output_, header_.sequence, chunk, {}, ErrorCode::not_ready);
    append_members_header(output_, 0);
    on_output_();
  } else if (!chunk.empty()) {
    if (!std::exchange(remote_list_->begun, true)) respond("");
    output_ += chunk;
  }
  if (then == ChunkSource::Then::failed || then == ChunkSource::Then::end) {
    remote_list_.reset();
    output_ += std::exchange(held_back_, {});
    requests_wait_ = true;
  }
  on_output_();
}

void RpcSession::close_lost_list() {
  listing_.reset();
  selector_ = nullptr;
  close("too slow: the member list changed too much while it was sent");
}

void RpcSession::begin_list() {
  append(output_, ResponseHeader{.error = "", .sequence = header_.sequence});
  append_members_header(output_, listing_->size());
  continue_listing();
}

// Encodes members until listing_bytes_max bytes are pending.
void RpcSession::continue_listing() {
  if (closing_ || selector_) return;
  if (listing_->lost()) return close_lost_list();
  if (output().size() >= listing_bytes_max / 2) return;
  output_.erase(0, std::exchange(output_sent_, 0));
  while (listing_->left() > 0 && output_.size() < listing_bytes_max) {
    append(output_, listing_->next());
  }
  if (listing_->left() == 0) {
    listing_.reset();
    output_ += std::exchange(held_back_, {});
  }
  on_output_();
}

// Pipelined `publish` and `commit` requests, and the records of ordered events.

void RpcSession::Outcomes::on_outcome(std::uint64_t sequence, const order::Outcome& outcome) {
  --pending;
  if (session == nullptr) return;
  if (of_commits) return session->respond_to_commit(sequence, outcome.error);
  PublishResult result = result_of(outcome, std::move(id_buffer));
  session->respond_to_publish(sequence, result);
  id_buffer = std::move(result.published.id);
}

void RpcSession::respond_to_publish(std::uint64_t sequence, const PublishResult& result) {
  const bool was_empty = output().empty();
  append_response(record_output(), sequence, result.error, result.warning);
  append_inlined(record_output(), result.published);
  if (was_empty) on_output_();
}

void RpcSession::respond_to_commit(std::uint64_t sequence, std::string_view error) {
  append_response(record_output(), sequence, error, {});
  on_output_();
}

bool RpcSession::ordering_has_space() {
  if (!waits_for_ordering_ && backend_.ordering().has_space()) return true;
  blocked_ = true;
  if (std::exchange(waits_for_ordering_, true)) return false;
  backend_.on_ordering_space([weak = weak_from_this()] {
    const std::shared_ptr<RpcSession> session = weak.lock();
    if (!session) return;
    session->waits_for_ordering_ = false;
    session->process();
    session->on_output_();
  });
  return false;
}

bool RpcSession::submit(const PublishRequest& request, std::uint64_t sequence) {
  if (!ordering_has_space()) return false;
  if (!publish_time_) publish_time_ = order_now();
  const auto event = publication_of(request);
  const std::expected<void, Error> accepted =
      event ? backend_.ordering().publish(*publish_time_, *event, publications_, sequence)
            : std::unexpected(Error(event.error()));
  if (accepted) {
    ++publications_->pending;
  } else {
    respond_to_publish(sequence, {.error = accepted.error().text});
  }
  return true;
}

void RpcSession::publish_ordered(const PublishRequest& request) {
  submit(request, header_.sequence);
}

void RpcSession::commit(const CommitRequest& request) {
  if (!ordering_has_space()) return;
  const auto accepted = agent::commit(backend_.ordering(), request, commits_, header_.sequence);
  if (!accepted) return respond(accepted.error().text);
  ++commits_->pending;
}

void RpcSession::topics(const TopicsRequest& request) {
  if (request.skip && !authorize(Privilege::admin, true)) return;
  const auto response = list_topics(backend_.ordering(), request);
  respond(response ? "" : response.error());
  append(output_, response.value_or(TopicsResponse{}));
}

void RpcSession::stream(const StreamRequest& request) {
  const std::uint64_t stream = header_.sequence;
  // A filter takes far more memory than its comma. Only a key prefix may contain commas.
  const auto commas = static_cast<std::size_t>(std::ranges::count(request.type, ','));
  if (commas >= RpcStreams::stream_filters_max && !request.type.starts_with("kv:"))
    return respond("Invalid event filter");
  const std::vector<EventFilter> filters = parse_event_filters(request.type);
  // The list is read first, because reading expires keys, which must not reach the new stream.
  KvResponse current;
  if (std::ranges::find(filters, "kv", &EventFilter::kind) != filters.end()) {
    backend_.kv({.operation = "list", .key = "", .stale = true},
                [&current](const KvResponse& listed, const std::string&) { current = listed; });
  }
  const std::string error = streams_.open(stream, filters);
  respond(error);
  if (!error.empty()) return;
  for (const KvEntry& entry : current.entries) streams_.publish(KvChange::of(entry), stream);
  if (current.ready) streams_.publish(KvChange{.live = true}, stream);
  streams_.pull();
}

void RpcSession::follow(const FollowRequest& request) {
  if (!request.consumer.empty() && !authorize(Privilege::admin, false)) return;
  auto subscription = subscription_of(request);
  respond(subscription ? streams_.follow(header_.sequence, std::move(*subscription))
                       : subscription.error());
  streams_.pull();
}

void RpcSession::add_ordered(std::uint64_t stream, const HandlerEvent& event, bool live) {
  const std::size_t before = buffered();
  append_order_record(record_output(), stream, event);
  on_event_added(before, live);
}

}  // namespace starling::agent
