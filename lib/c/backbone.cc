#include "lib/c/backbone.h"

#include <unistd.h>

#include "io/bind.h"
#include "io/errno_text.h"
#include "io/sockets/transport.h"
#include "io/thread/run_shard.h"
#include "io/thread/thread.h"
#include "node/member/member.h"

namespace starling::capi {

struct Backbone::Running final : member::Runner, member::Host {
  Running(Backbone& its_owner, std::unique_ptr<io::Transport> port, std::uint64_t seed)
      : owner(its_owner), transport(std::move(port)), mirror(0, seed) {
    owner.running_ = this;
  }
  ~Running() override {
    owner.halt();
    owner.running_ = nullptr;
  }

  member::Member& member() override { return *inner; }
  Instant now() override { return owner.host_.now(); }
  std::uint64_t wall_us() override { return owner.host_.wall_us(); }
  void wake_shard() override { transport->wake(); }
  void request_poll(Instant due) override { owner.host_.request_poll(due); }
  void resolve(member::Lookup lookup) override {
    lookup.done(std::unexpected("the backbone resolves no names"));
  }
  bool admit_log(std::string_view kind, unsigned lines_per_second) override {
    return owner.host_.admit_log(kind, lines_per_second);
  }
  void log(member::LogLevel level, std::string_view text) override { owner.host_.log(level, text); }
  void on_event(const Event&) override {}
  void on_query(member::SeenQuery) override {}
  void on_name_lost(const std::string&) override {}

  Backbone& owner;
  std::unique_ptr<io::Transport> transport;
  member::MembersMirror mirror;
  io::MappedMemory memory;
  std::optional<Engine> engine;
  std::optional<member::Member> inner;
  std::atomic<bool> halted = false;
  io::Thread thread;
};

std::expected<std::unique_ptr<io::Transport>, std::string> Backbone::open_port(
    io::TransportOptions options) const {
  const auto port = node::backbone_port_of(options_, bound_.port);
  if (!port) return std::unexpected(port.error());
  options.bind = {bound_.address, *port};
  auto sockets = io::bind_sockets(options);
  if (!sockets) return std::unexpected("backbone: " + sockets.error() + "; set \"backbone_port\"");
  return io::SocketTransport::create(options, std::move(*sockets));
}

std::expected<std::unique_ptr<member::Runner>, std::string> Backbone::start(
    EngineOptions options, member::MemberOptions member) {
  if (getentropy(options.entropy.data(), options.entropy.size()) != 0 ||
      getentropy(&options.seed, sizeof options.seed) != 0)
    return std::unexpected("getentropy: " + io::errno_text(errno));
  options.clock_incarnation = incarnation_at(host_.wall_us());
  auto transport = open_port({.bind_timeout = {},
                              .tx_buffer_bytes = options.tx_buffer_bytes(),
                              .streams_max = options.capacity.streams_max});
  if (!transport) return std::unexpected(transport.error());
  options.advertise.port = options.bind_port_or_zero = (*transport)->bound().port;
  if (const auto error = validate(options)) return std::unexpected(*error);
  auto memory = io::MappedMemory::map({.bytes = Engine::footprint(options)});
  if (!memory) return std::unexpected(memory.error());
  auto runner = std::make_unique<Running>(*this, std::move(*transport), options.seed);
  runner->memory = std::move(*memory);
  auto engine = Engine::create(options, runner->memory.bytes(), host_.now());
  if (!engine) return std::unexpected(engine.error());
  runner->engine = std::move(*engine);
  runner->inner.emplace(*runner->engine, options, runner->mirror, *runner, member);
  auto thread = io::Thread::start_without_signals([this, &own = *runner] {
    io::run_shard(own.engine->shard(), *own.transport, own.halted, [this] { work_.ring(); });
  });
  if (!thread) return std::unexpected(thread.error());
  pthread_setname_np(thread->handle(), "starling-bridge");
  runner->thread = std::move(*thread);
  return runner;
}

void Backbone::poll() {
  constexpr std::size_t events_max = 1'024;  // bounds the time under the node's lock
  if (running_ != nullptr && running_->inner->poll(events_max) <= host_.now()) work_.ring();
}

Instant Backbone::due() const {
  return running_ != nullptr ? running_->inner->context().timers.next() : Instant::max();
}

void Backbone::halt() {
  if (running_ == nullptr) return;
  running_->halted = true;  // read by run_shard()
  running_->transport->wake();
  running_->thread.join();
}

}  // namespace starling::capi
