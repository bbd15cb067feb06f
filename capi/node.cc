#include "capi/node.h"

#include <unistd.h>

#include "io/address.h"
#include "io/errno_text.h"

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

}  // namespace

// Matches the results of user events, which arrive in order, with their requests.
class Node::Broadcasts final : public member::EventSender {
 public:
  explicit Broadcasts(Node& node) : node_(node) {}

  bool takes_result(const events::Done& done) override {
    if (done.result == CommandResult::ok && done.number != 0) {
      node_.requests.complete(ids.front(), OwnedEvent{.fields = {.count = done.number},
                                                      .name = std::string(done.text)});
    } else {
      node_.requests.complete(ids.front(), done);
    }
    ids.pop_front();
    --node_.unsent_events;
    return true;
  }
  void on_done(std::string_view, std::string_view) override {}
  void on_space() override {}  // the application retries

  std::deque<starling_request> ids;

 private:
  Node& node_;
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
  member_.reset();
}

Result<std::size_t> Node::footprint(EngineOptions options) {
  const Bytes address = options.advertise.address.bytes();
  if (std::ranges::count(address, std::byte{}) == std::ssize(address)) {
    return invalid("\"advertise\" must be a specific address that peers can reach");
  }
  options.entropy.fill(std::byte{1});  // create() supplies the real one
  if (auto error = validate(options)) return invalid(std::move(*error));
  return round_up(Engine::footprint(options), cache_line_bytes) + MemberList::footprint(options);
}

Result<void> Node::create(starling_config& config, MutableBytes memory) {
  EngineOptions& options = settings_.engine;
  const Result<std::size_t> bytes = footprint(options);
  if (!bytes) return std::unexpected(bytes.error());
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
  members_.emplace(arena, options, random());
  const bool votes = settings_.resolve_name_conflicts && !options.plain_memberlist();
  member_.emplace(
      *engine_, options, members_->mirror(), *this,
      member::MemberOptions{.resolve_name_conflicts = votes, .key_queries = settings_.key_queries});
  if (settings_.policy) member_->set_policy(*member::Policy::parse(*settings_.policy));
  if (config.kv != nullptr) kv = config.kv(*this);
  if (config.ordering != nullptr) ordering = config.ordering(*this);
  return {};
}

std::optional<member::CommandSigner> Node::signer() {
  if (!settings_.sign_key) return std::nullopt;
  signed_us_ = std::max(wall_us(), signed_us_ + 1);  // a KV write needs a higher timestamp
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
  const std::int64_t result = guarded([&] {
    const std::int64_t returned = body();
    member_->commands().flush();
    return returned;
  });
  unlock();
  return result;
}

// ---- joining and leaving ------------------------------------------------------------------------

bool Node::resolve_numeric(const member::Lookup& lookup) {
  const auto parsed = io::endpoint_from(lookup.target, lookup.default_port);
  if (!parsed || parsed->endpoint.port == 0) return false;
  lookup.done(member::JoinTarget{.text = lookup.target, .endpoints = {parsed->endpoint}});
  return true;
}

void Node::start_background_joins() {
  if (!settings_.retry_join.empty()) {
    member_->start_retry_join(
        {.targets = settings_.retry_join,
         .replay = settings_.replay_on_join,
         .interval = settings_.retry_interval,
         .seed = random()},
        [this](std::size_t reached, const std::string&) { joined_ |= reached > 0; }, {});
  }
  if (!settings_.auto_rejoin) return;
  std::vector<std::string> seeds = settings_.retry_join;
  seeds.insert(seeds.end(), settings_.start_join.begin(), settings_.start_join.end());
  member_->start_auto_rejoin({.configured = std::move(seeds),
                              .earlier = settings_.earlier_peers,
                              .default_port = settings_.engine.bind_port(),
                              .replay = settings_.replay_on_join,
                              .pause_alone_max = settings_.retry_interval,
                              .remembered_for = settings_.engine.serf.reconnect_timeout,
                              .seed = random()});
}

void Node::join(std::vector<std::string> seeds, member::Joiner::Done done) {
  // A later join must not skip the events that were sent since the first.
  member_->joiner().join(std::move(seeds), joined_ || settings_.replay_on_join,
                         [this, done = std::move(done)](std::size_t reached, const auto& error) {
                           joined_ |= reached > 0;
                           done(reached, error);
                         });
}

void Node::leave(std::function<void(CommandResult)> done) {
  leaving_ = true;
  after_leave_.push_back(std::move(done));
  if (after_leave_.size() == 1) leave_when_sent();
}

void Node::leave_when_sent() {
  if (unsent_events > 0) {
    member_->context().timers.after(std::chrono::milliseconds(10), [this] { leave_when_sent(); });
    return;
  }
  member_->leave([this](const events::Done& left) {
    const auto finish = [this, first = left.result](const events::Done& finished) {
      const CommandResult result = first == CommandResult::ok ? finished.result : first;
      for (const auto& done : std::exchange(after_leave_, {})) done(result);
    };
    member_->commands().send(commands::FinishEvents{}, finish);
  });
}

// ---- requests -----------------------------------------------------------------------------------

int Node::broadcast(starling_request id, commands::UserEvent event) {
  if (leaving_) return fail(STARLING_ESTOPPED);
  member::CommandParts parts{member::CommandKind::event, event.name, {}, as_text(event.payload)};
  std::string signed_payload;
  if (const auto own = signer()) parts.payload = signed_payload = own->sign(parts);
  event.payload = as_bytes(parts.payload);
  const std::string denial = member_->context().gate.check(parts);
  if (!denial.empty()) return fail(STARLING_EFAILED, denial);
  if (!member_->user_events().submit(event, broadcasts_)) return fail(STARLING_EBUSY);
  broadcasts_->ids.push_back(id);
  ++unsent_events;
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
  member_->commands().send(command(as_bytes(*copy)), [this, id, copy](const events::Done& done) {
    borrowed_bytes_ -= copy->size();
    requests.complete(id, done);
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

}  // namespace starling::capi
