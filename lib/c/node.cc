#include "lib/c/node.h"

#include <pthread.h>
#include <unistd.h>

#include "core/serf/event_limits.h"
#include "io/address.h"
#include "io/errno_text.h"
#include "lib/c/tag_filters.h"
#include "node/member/base/go_text.h"
#include "node/member/commands/command_error.h"
#include "node/member/log/trace_log.h"
#include "node/order/api.h"
#include "node/order/cursor.h"

namespace starling::capi {
namespace {

// No further payload is copied for the engine while the copies total this size.
constexpr std::size_t borrowed_bytes_max = 16u << 20;
// Differs from the purposes of the engine's keystreams, which share the entropy.
constexpr std::uint32_t seed_purpose = 0x63617069;

bool ask_admission(void* context, const Applicant& applicant) {
  const auto& admit = static_cast<const Callbacks*>(context)->admit;
  const starling_address address = address_of(applicant.endpoint);
  return admit.function(admit.context, applicant.name.data(), applicant.name.size(), &address,
                        applicant.meta.data(), applicant.meta.size()) != 0;
}

static_assert(std::to_underlying(StampKind::fifo) == STARLING_ORDER_FIFO &&
              std::to_underlying(StampKind::time) == STARLING_ORDER_TIME);

constexpr Duration limit_check_interval = std::chrono::seconds(2);

OwnedEvent gap_event(const events::Gap& gap) {
  return {.fields = {.kind = STARLING_USER_EVENT_GAP, .count = gap.count},
          .sender = std::string(gap.name)};
}

}  // namespace

// Matches the results of user events, which arrive in order, with their requests.
class Node::Broadcasts final : public member::EventSender {
 public:
  explicit Broadcasts(Node& node) : node_(node) {}

  void add(starling_request id) {
    if (bursts_.empty() || bursts_.back().id != id) bursts_.push_back({id});
    ++bursts_.back().events;
  }
  bool takes_result(const events::Done& done) override {
    if (done.result != CommandResult::ok || done.number != 0) note(done);
    const Burst burst = bursts_.front();
    if (++done_ < burst.events) return true;
    done_ = 0;
    bursts_.pop_front();
    node_.large_sends.release(burst.id);
    if (failure_) {
      node_.requests.complete(burst.id, std::move(*failure_));
    } else if (missed_ != 0) {
      node_.requests.succeed(burst.id, {.fields = {.count = missed_}, .name = warning_});
    } else {
      node_.requests.succeed(burst.id);
    }
    failure_.reset();
    missed_ = 0;
    return true;
  }
  void on_done(const Error&, std::string_view) override {}
  void on_space() override {}  // the application retries

 private:
  struct Burst {
    starling_request id = 0;
    std::size_t events = 0;
  };

  // Records a failure or a warning.
  void note(const events::Done& done) {
    if (done.result == CommandResult::ok) {
      missed_ = done.number;
      warning_ = done.text;
      return;
    }
    const Error error = member::command_error(done, to_text(done.result));
    if (!failure_) failure_ = {.fields = {.result = code_of(error.code)}, .name = error.text};
    failure_->pairs.emplace_back(std::to_string(done_), "");
  }

  Node& node_;
  std::pmr::unsynchronized_pool_resource blocks_;
  std::pmr::deque<Burst> bursts_{&blocks_};
  // Of the first burst.
  std::size_t done_ = 0;
  std::optional<OwnedEvent> failure_;
  std::uint64_t missed_ = 0;  // Serf members
  std::string warning_;
};

Node::Node(NodeKind its_kind, Settings settings)
    : kind(its_kind),
      pending(settings.event_queue_bytes),
      settings_(std::move(settings)),
      broadcasts_(std::make_shared<Broadcasts>(*this)) {}

Node::~Node() = default;

void Node::destroy_member() {
  kv.reset();
  ordering.reset();
  cell.reset();
  node_.reset();
  member_.reset();
}

Result<std::size_t> Node::footprint(EngineOptions options, std::uint32_t remote_max) {
  const Bytes address = options.advertise.address.bytes();
  if (std::ranges::count(address, std::byte{}) == std::ssize(address)) {
    return invalid("\"advertise\" must be a specific address that peers can reach");
  }
  options.entropy.fill(std::byte{1});  // create() supplies the real one
  if (auto error = validate(options)) return invalid(std::move(*error));
  return round_up(Engine::footprint(options), cache_line_bytes) +
         MemberList::footprint(options, remote_max);
}

Result<void> Node::create(starling_config& config, MutableBytes memory) {
  EngineOptions& options = settings_.engine;
  options.environment.context = this;
  options.environment.wall_us = [](void* node, Instant) {
    return static_cast<Node*>(node)->wall_us();
  };
  if (config.entropy) {
    options.environment.entropy = nullptr;
    options.entropy = *std::exchange(config.entropy, std::nullopt);
  } else if (getentropy(options.entropy.data(), options.entropy.size()) != 0) {
    return std::unexpected(Failure{STARLING_ESYSTEM, "getentropy: " + io::errno_text(errno)});
  }
  random_.emplace(options.entropy, seed_purpose, 0);
  options.seed = random();
  options.traces = wanted_traces();
  options.messages.paused = &messages_paused_;
  callbacks_ = config.callbacks;
  options.clock_incarnation = incarnation_at(wall_us());
  if (callbacks_.admit.function != nullptr) options.memberlist.admit = ask_admission;
  options.memberlist.admit_context = &callbacks_;
  if (config.saved) {
    settings_.earlier.cursors = config.saved->cursors;
    settings_.earlier.wall_us = wall_us();
    node::resume_events(settings_.earlier, options);
  }
  const Result<node::Storage*> storage = open_storage(settings_);
  if (!storage) return std::unexpected(storage.error());
  if (!settings_.cell.empty()) {  // again, because the data directory may name the cell
    const std::string label = options.label;
    const Result<std::string> name = config.cells->enter(settings_, kind);
    if (!name) return std::unexpected(name.error());
    settings_.cell = *name;
    if (options.label != label) node::resume_events(settings_.earlier, options);
  }
  const Result<std::size_t> bytes = footprint(options, settings_.remote_max());
  if (!bytes) return std::unexpected(bytes.error());
  if (memory.empty()) {
    auto mapped = io::MappedMemory::map({.bytes = *bytes});
    if (!mapped) return std::unexpected(Failure{STARLING_ENOMEM, mapped.error()});
    mapping_ = std::move(*mapped);
    memory = mapping_.bytes();
  }
  Arena arena(memory);
  auto created = Engine::create(options, arena.bytes(Engine::footprint(options)), now());
  if (!created) return invalid(created.error());
  engine_ = std::move(*created);
  members_.emplace(arena, options, random(), settings_.remote_max());
  const bool votes = !settings_.disable_name_resolution && !options.plain_memberlist();
  member_.emplace(*engine_, options, members_->mirror(), *this,
                  member::MemberOptions{.resolve_name_conflicts = votes,
                                        .key_queries = *settings_.key_queries});
  for (const std::string& warning : settings_.warnings) member_->context().log.warn("{}", warning);
  if (settings_.policy) member_->set_policy(*member::Policy::parse(*settings_.policy));
  node_.emplace(node::Node::Parts{.member = *member_,
                                  .options = settings_,
                                  .advertise = options.advertise,
                                  .storage = *storage,
                                  .earlier = settings_.earlier,
                                  .cell = settings_.cell_serf ? "" : settings_.cell,
                                  .saves_cursors = true,
                                  .seed = random()});
  check_limits();
  incidents_ = node_->incident_list.changes.add([this](const incidents::Incident& incident) {
    report({.fields = {.kind = incident.ended_us == 0 ? STARLING_INCIDENT_STARTED
                                                      : STARLING_INCIDENT_ENDED},
            .name = incident.kind,
            .sender = incident.subject,
            .payload = incidents::json_of(incident)});
  });
  if (!options.plain_memberlist())
    node_->tags.restore(settings_.saved_tags.applied_to(settings_.tags), settings_.saved_tags, {});
  // A saved state needs no such wait if its completion follows the queued events.
  if (node_->snapshot() != nullptr || pending.replies() != nullptr) {
    node_->checkpoints()->watch(node::Checkpoints::Stage::consumers,
                                {[this] { return pending.progress(); }});
  }
  if (!settings_.cell.empty()) cell = config.cells->start(*this);
  uses_kv = config.kv != nullptr;
  if (options.services.kv) kv = (cell ? config.cells->kv : config.kv)(*this);
  if (config.ordering != nullptr) ordering = config.ordering(*this);
  return {};
}

std::optional<member::CommandSigner> Node::signer() {
  if (!settings_.sign_key) return std::nullopt;
  // A KV write needs a higher timestamp, but one from the future would be denied.
  const std::uint64_t now_us = member().context().time().us;
  const bool went_back = signed_us_ > now_us + member::Verifier::skew_us_max;
  signed_us_ = went_back ? now_us : std::max(now_us, signed_us_ + 1);
  return member::CommandSigner{*settings_.sign_key, settings_.sign_domain, signed_us_, random()};
}

std::uint64_t Node::random() {
  std::uint64_t number = 0;
  random_->fill(std::as_writable_bytes(std::span(&number, 1)));
  return number;
}

std::int64_t Node::call(Body<> body) {
  if (forked()) return fail(STARLING_EFORK);
  if (!lock()) return fail(STARLING_ECONCURRENT);
  // Waking a thread is a cancellation point, and a canceled caller would keep the lock.
  int cancel_state = 0;
  pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
  const std::int64_t result = guarded([&] {
    const std::int64_t returned = body();
    member_->commands().flush();
    return returned;
  });
  unlock();
  pthread_setcancelstate(cancel_state, nullptr);
  return result;
}

// ---- joining and leaving ------------------------------------------------------------------------

bool Node::resolve_numeric(const member::Lookup& lookup) {
  const auto parsed = io::endpoint_from(lookup.target, lookup.default_port);
  if (!parsed || parsed->endpoint.port == 0) return false;
  lookup.done(member::JoinTarget{.text = lookup.target, .endpoints = {parsed->endpoint}});
  return true;
}

// A seed sends nothing to a peer with another label, so the causes look alike.
Error with_join_advice(Error error) {
  if (error.text.contains(": EOF\n"))
    error.text +=
        "If the seed runs in a cell, set \"cell\" to a name or to auto. Otherwise check \"label\".";
  return error;
}

int Node::admit() const {
  if (stopped_) return fail(STARLING_ESTOPPED);
  const Error error = node_->admit();
  return error.empty() ? STARLING_OK : fail(error);
}

// ---- requests -----------------------------------------------------------------------------------

int Node::broadcast(starling_request id, commands::UserEvent& event) {
  if (!settings_.sign_key) return submit(id, event);
  if (large_sends.busy()) return fail(STARLING_EBUSY);
  if (needs_digest(event.content())) {
    const auto send = [this, id, event, name = std::string(event.name)](const auto& copy) {
      commands::UserEvent large = event;
      large.name = name;
      large.payload = {};
      large.borrowed_payload = copy.with_header(signer()->header(
          {member::CommandKind::event, name, {}, as_text(copy.payload), copy.digest}));
      return submit(id, large);
    };
    return large_sends.start({id, event.content(), event.payload.empty(), send, {{"0", ""}}});
  }
  member::PayloadText payload;
  payload +=
      signer()->header({member::CommandKind::event, event.name, {}, as_text(event.content())});
  payload += as_text(event.content());
  commands::UserEvent signed_event = event;
  signed_event.payload = as_bytes(payload);
  signed_event.borrowed_payload = {};
  return submit(id, signed_event);
}

int Node::submit(starling_request id, const commands::UserEvent& event) {
  using enum member::EventAdmission::Status;
  if (const int code = cell ? cell->admit_event() : STARLING_OK) return code;
  const member::EventAdmission admission =
      node_->submit_event(event, node::Scope::fleet, broadcasts_);
  if (admission.status == full) return fail(STARLING_EBUSY);
  if (admission.status == finished) return fail(admission.error);
  static_cast<Broadcasts&>(*broadcasts_).add(id);
  return STARLING_OK;
}

int Node::send(starling_request id, const commands::Any& command) {
  member_->commands().send(command,
                           [this, id](const events::Done& done) { requests.complete(id, done); });
  return STARLING_OK;
}

int Node::send_borrowing(starling_request id, Bytes payload,
                         const std::function<commands::Any(Bytes copy)>& command) {
  if (borrowed_bytes_ >= borrowed_bytes_max) return fail(STARLING_EBUSY);
  const auto copy = std::make_shared<std::string>(as_text(payload));
  borrowed_bytes_ += copy->size();
  const auto complete = [this, id, copy](const auto& result) {
    borrowed_bytes_ -= copy->size();
    requests.complete(id, result);
  };
  const commands::Any made = command(as_bytes(*copy));
  const auto* const message = std::get_if<commands::SendMessage>(&made);
  const std::string to(cell && message != nullptr ? message->to : "");
  member_->commands().send(made, [=, this](const events::Done& done) {
    if (to.empty() || done.result != CommandResult::no_recipient) return complete(done);
    cell->send(to, as_bytes(*copy), complete);
  });
  return STARLING_OK;
}

int call_node(starling_node* node, Body<> body) {
  return node == nullptr ? fail_null() : static_cast<int>(node->call(body));
}

starling_request request(starling_node* node, Body<starling_request> start) {
  if (node == nullptr) return fail_null();
  return node->call([&] {
    const starling_request id = node->requests.open();
    if (id < 0) return id;
    const std::int64_t code = guarded([&] { return start(id); });
    if (code == STARLING_OK) return id;
    node->requests.cancel(id);
    return code;
  });
}

starling_request request(starling_node* node, ClusterProtocol protocol,
                         Body<starling_request> start) {
  if (node == nullptr || node->settings().engine.protocol == protocol) return request(node, start);
  return fail(STARLING_EUNSUPPORTED, to_text(CommandResult::wrong_protocol));
}

// Converts the output of a node's member::Member to the application's events.

std::uint64_t Node::wall_us() {
  const auto& clock = callbacks_.wall_clock;
  if (clock.function != nullptr) return clock.function(clock.context);
  const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(since_1970 / std::chrono::microseconds(1));
}

member::TagCompiler Node::tag_compiler() {
  const auto matcher = callbacks_.match_tag;
  if (matcher.function == nullptr) return default_tag_compiler();
  return [matcher](std::string_view expression) {
    const auto match = [matcher, pattern = std::string(expression)](std::string_view value) {
      return matcher.function(matcher.context, pattern.c_str(), std::string(value).c_str()) != 0;
    };
    return member::TagExpression{.partial_match = match, .size = expression.size()};
  };
}

// ---- log lines ----------------------------------------------------------------------------------

void Node::check_limits() {
  member_->context().timers.after(limit_check_interval, [this] {
    member_->commands().request_stats([this](const Stats* stats) {
      if (stopped_ || !node_) return;
      if (stats != nullptr)
        limits_.check(now(), *stats, kv ? kv->limit_inputs() : node::LimitInputs{}, limit_counts_);
      node_->incident_list.set(incidents::Source::host,
                               limits_.reached(now(), node_->reached_limit()));
      check_limits();
    });
  });
}

bool Node::admit_log(std::string_view log_kind, unsigned lines_per_second) {
  if (constexpr std::string_view prefix = "limit:"; log_kind.starts_with(prefix))
    ++limit_counts_[log_kind.substr(prefix.size())].times;
  return log_limiter_.admit(log_kind, now(), lines_per_second);
}

void Node::log(member::LogLevel level, std::string_view text) {
  if (level < settings_.log_level) return;
  report({.fields = {.kind = STARLING_LOG},
          .name = std::string(member::log_level_names[std::to_underlying(level)]),
          .payload = member::printable_lines(text)});
}

void Node::log_suppressed_later() {
  member_->context().timers.after(std::chrono::seconds(1), [this] {
    log_limiter_.report_suppressed([this](std::string_view log_kind, std::uint64_t lines) {
      member_->context().log.warn("Suppressed {} log lines: kind={}", lines, log_kind);
    });
  });
}

// The frequent kinds yield only debug lines.
TraceSet Node::wanted_traces() const {
  if (settings_.log_level < member::LogLevel::info) return all_traces;
  using enum TraceKind;
  TraceSet traces = all_traces;
  for (const TraceKind frequent : {probe, probe_acked, member_alive, query_seen, query_for_others,
                                   reply_received, reply_relayed, sync_ended}) {
    traces &= ~trace_bit(frequent);
  }
  if (settings_.engine.plain_memberlist()) traces |= trace_bit(probe_acked);  // for the locator
  return traces;
}

void Node::on_trace(const events::Trace& trace) {
  const bool suspect = trace.kind == TraceKind::suspect_started;
  if (suspect || trace.kind == TraceKind::member_refused) {
    report({.fields = {.kind = suspect ? STARLING_MEMBER_SUSPECT : STARLING_MEMBER_REFUSED},
            .name = std::string(trace.name),
            .sender = std::string(trace.from)});
  }
  const member::TraceLine line = member::trace_line(trace, settings_.engine.name);
  if (line.level < settings_.log_level) return;
  if (admit_log(to_text(trace.kind), member::lines_per_second(trace.kind))) {
    log(line.level, line.text);
  }
}

// ---- events -------------------------------------------------------------------------------------

void Node::on_event(const Event& event) {
  if (const auto* user = event.as<events::User>()) return on_user_event(*user);
  if (const auto* trace = event.as<events::Trace>()) return on_trace(*trace);
  if (const auto* gap = event.as<events::Gap>()) return report(gap_event(*gap));
  if (const auto* conflict = event.as<events::Conflict>()) {
    report({.fields = {.kind = STARLING_NAME_CONFLICT, .address = address_of(conflict->endpoint)},
            .name = std::string(conflict->name)});
  } else if (const auto* message = event.as<events::Message>()) {
    report({.fields = {.kind = STARLING_MESSAGE, .address = address_of(message->at)},
            .sender = std::string(message->from),
            .payload = std::string(as_text(message->payload))});
  } else if (const auto* state = event.as<events::PeerState>()) {
    report({.fields = {.kind = STARLING_PEER_STATE,
                       .address = address_of(state->at),
                       .flags = state->join ? std::uint32_t{STARLING_EVENT_JOIN} : 0},
            .payload = std::string(as_text(state->payload))});
  }
}

void Node::on_member(const Event& event, MemberStatus) {
  if (!settings_.subscribe.empty()) return;  // the cell reports its merged view
  if (auto changed = members_->apply(*event.as<events::Member>())) report(std::move(*changed));
}

std::string_view Node::sender_of(const events::User& user) {
  std::string_view name = members_->name_of(user.sender);
  if (!name.empty() || !user.fleet) return name;
  name = user.stamp.empty() ? user.sender_name
                            : read_message<Stamp>(user.stamp).value_or(Stamp{}).sender;
  return to_number(hash_name(name)) == user.sender && !name.contains('\0') ? name : "";
}

// A stamped event arrives here only if its service is not enabled.
void Node::on_user_event(const events::User& user) {
  if (user.auxiliary && !user.stamp.empty() && stamp_kind(user.stamp) == StampKind::batch) {
    return report_batch(user);
  }
  if (user.benchmark || user.auxiliary || user.repeated) return;
  // Like Serf, the engine does not limit the size of a gossiped event, and a small compressed
  // datagram can carry a very large one.
  if (user.sender == 0 && user.name.size() + user.payload.size() > user_event_bytes_sane) {
    return report(gap_event({.count = 1}));
  }
  const std::string_view sender = sender_of(user);
  if (user.stamp.empty() && user.name.size() + user.payload.size() <= PlainEvent::bytes_max &&
      member_->context().gate.signer().empty()) {
    return pending.push_plain(
        {user.name, sender, as_text(user.payload), to_number(user.time), user.coalesce});
  }
  EventView event{.fields = {.kind = STARLING_USER_EVENT, .lamport_time = to_number(user.time)},
                  .name = user.name,
                  .sender = sender,
                  .payload = as_text(user.payload),
                  .signer = member_->context().gate.signer()};
  if (user.coalesce) event.fields.flags |= STARLING_EVENT_COALESCE;
  if (const auto stamp = read_message<Stamp>(user.stamp); stamp && stamp->kind <= StampKind::time) {
    event.fields.flags |= STARLING_EVENT_UNORDERED;
    event.fields.order = static_cast<starling_order>(stamp->kind);
    event.fields.timestamp_us = stamp->timestamp;
    event.topic = stamp->topic;
    event_id_.clear();
    order::append_decimal(stamp->timestamp, event_id_);
    event.id = event_id_;
  }
  std::vector<std::byte> buffer;
  if (user.payload.size() > PlainEvent::bytes_max)
    buffer = member_->large_events().take_buffer(user.payload);
  buffer.empty() ? pending.push_view(event) : report(event.to_owned(std::move(buffer)));
}

void Node::report_batch(const events::User& user) {
  const Decoded<BatchStamp> stamp = read_message<BatchStamp>(user.stamp);
  const Decoded<Batch> batch = decode_batch(user.payload);
  if (!stamp || !batch) {
    return member_->context().log.refused("batch").warn("Dropped a malformed batch of events");
  }
  const order::GroupId group = order::group_of(stamp->topics);
  Reader in(batch->entries);
  for (Position at{batch->epoch, batch->previous.counter + 1}; in.left() > 0; ++at.counter) {
    const BatchEntry entry = read_entry(in);
    if (entry.name == events::benchmark_name) continue;
    event_id_.clear();
    order::append_id(group, at, event_id_);
    std::shared_ptr<const void> owner;
    if (order::may_share(*batch, entry)) owner = member_->large_events().share_buffer(user.payload);
    pending.push_view({.fields = {.kind = STARLING_USER_EVENT,
                                  .lamport_time = to_number(user.time),
                                  .flags = STARLING_EVENT_UNORDERED,
                                  .order = STARLING_ORDER_TOTAL,
                                  .timestamp_us = batch->timestamp},
                       .name = entry.name,
                       .sender = entry.sender,
                       .payload = as_text(entry.payload),
                       .topic = entry.topic,
                       .id = event_id_,
                       .payload_owner = &owner});
  }
}

void Node::on_query(member::SeenQuery query) {
  const auto left_ms = (query.deadline - now()) / std::chrono::milliseconds(1);
  OwnedEvent event{
      .fields = {.kind = STARLING_QUERY,
                 .count = static_cast<std::uint64_t>(std::max<std::int64_t>(left_ms, 0)),
                 .query_id = query.number,
                 .lamport_time = to_number(query.time)},
      .name = std::move(query.name),
      .sender = std::move(query.from),
      .payload = std::move(query.payload)};
  event.set_signer(query.signer);
  report(std::move(event));
}

void Node::on_keyring(const Keyring& keyring) {
  OwnedEvent event{.fields = {.kind = STARLING_KEYS_CHANGED}};
  for (const AesKey& key : keyring.keys()) {
    event.pairs.emplace_back(member::base64_encode(as_text(key.bytes())),
                             key == keyring.primary() ? "primary" : "installed");
  }
  report(std::move(event));
}

void Node::report_readiness() {
  if (was_ready_ || stopped_ || !node_->status().not_ready.empty()) return;
  was_ready_ = true;
  report({.fields = {.kind = STARLING_READY}});
}

void Node::on_name_lost(const std::string& name) {
  if (stopped_.exchange(true)) return;
  report({.fields = {.kind = STARLING_NAME_LOST}, .name = name});
  requests.stop();
}

}  // namespace starling::capi

using namespace starling::capi;

int starling_next_event(starling_node* node, starling_event* event, int timeout_ms) {
  return starling_next_events(node, event, 1, timeout_ms);
}

int starling_next_events(starling_node* node, starling_event* events, size_t count,
                         int timeout_ms) {
  if (node == nullptr || events == nullptr) return fail_null();
  if (count == 0 || count > INT_MAX) return fail(STARLING_EINVAL, "`count` is out of range");
  const std::size_t size = events->size;
  if (size < offsetof(starling_event, result)) {
    return fail(STARLING_EINVAL, "the event's `size` is not set to sizeof(starling_event)");
  }
  if (size == sizeof *events) {
    const int result = node->next_events({events, count}, timeout_ms);
    if (result == 0) *events = {.size = size};
    return result;
  }
  // The caller was compiled for another version.
  std::array<starling_event, 16> own{};
  const int result =
      node->next_events(std::span(own).first(std::min(count, own.size())), timeout_ms);
  for (std::size_t i = 0; result >= 0 && std::cmp_less(i, std::max(result, 1)); ++i) {
    own[i].size = size;
    std::memcpy(reinterpret_cast<char*>(events) + i * size, &own[i],
                std::min(size, sizeof *events));
  }
  return result;
}
