// Owns the engine with its memory, transports and threads, and the member::Member on top of it.
//
// Implements member::Host with the event loop, the log, resolver threads and RE2. Owned by the
// agent; control thread only.
#pragma once

#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/base/dns/resolver.h"
#include "agent/base/event_loop.h"
#include "agent/base/log/log.h"
#include "agent/host/join_commands.h"
#include "core/engine/engine.h"
#include "io/mapped_memory.h"
#include "io/thread/doorbell.h"
#include "io/thread/shard_group.h"
#include "io/transport.h"
#include "node/member/base/bounded_regex.h"
#include "node/member/member.h"

namespace starling::agent {

class EngineRunner final : private member::Host {
 public:
  // All references must outlive the runner.
  struct Parts {
    EventLoop& loop;
    Log& log;
    MembersMirror& members;
    MemberOptions member = {};
    io::ShardGroup::Options threads = {};
  };
  // The functions of member::Host that other components implement. Set them before the loop runs.
  struct Hooks {
    // `before` is set only for a member event.
    std::function<void(const Event&, MemberStatus before)> on_event = [](const Event&,
                                                                         MemberStatus) {};
    std::function<void(SeenQuery)> on_query = [](const SeenQuery&) {};
    std::function<void(const std::string&)> on_name_lost = [](const std::string&) {};
    std::function<std::vector<std::string>()> hosted = [] { return std::vector<std::string>(); };
    std::function<std::size_t()> hosted_count = [] { return std::size_t{0}; };
    std::function<bool(std::string_view)> hosts = [](std::string_view) { return false; };
    std::function<std::expected<std::unique_ptr<Runner>, std::string>(EngineOptions, MemberOptions)>
        start_engine;  // only in a cell
  };

  static std::expected<std::unique_ptr<EngineRunner>, std::string> start(
      const EngineOptions& options, std::vector<std::unique_ptr<io::Transport>> transport,
      const Parts& parts);
  ~EngineRunner() override;
  EngineRunner(const EngineRunner&) = delete;
  EngineRunner& operator=(const EngineRunner&) = delete;

  Hooks& hooks() { return hooks_; }
  member::Member& member() { return *member_; }
  CommandQueue& commands() { return member_->commands(); }
  Resolver& resolver() { return resolver_; }
  JoinCommands& join_commands() { return join_commands_; }
  void set_consumer_lag(bool lags) { engine_->set_consumer_lag(lags); }
  // Returns why a shard could not be pinned to its core, or an empty string.
  std::string pin_error() const { return threads_->pin_error(); }
  EventLoop& loop() { return loop_; }
  // Returns the transport of shard 0.
  io::Transport& transport() { return *transport_.front(); }
  // Stops the threads. Idempotent. The sockets stay open until the runner is destroyed.
  void stop();

 private:
  explicit EngineRunner(const Parts& parts) : loop_(parts.loop), log_(parts.log) {}
  void drain();

  Instant now() override { return EventLoop::now(); }
  std::uint64_t wall_us() override;
  void wake_shard() override { transport_.front()->wake(); }
  void request_poll(Instant due) override;
  void resolve(Lookup lookup) override;
  std::expected<std::unique_ptr<Runner>, std::string> start_engine(EngineOptions options,
                                                                   MemberOptions member) override {
    return hooks_.start_engine(std::move(options), member);
  }
  bool admit_log(std::string_view kind, unsigned lines_per_second) override {
    return log_.limited(kind, lines_per_second).admitted();
  }
  void log(LogLevel level, std::string_view text) override { log_.write(level, text); }
  void on_event(const Event& event) override { hooks_.on_event(event, MemberStatus::none); }
  void on_member(const Event& event, MemberStatus before) override {
    hooks_.on_event(event, before);
  }
  void on_query(SeenQuery query) override { hooks_.on_query(std::move(query)); }
  void on_name_lost(const std::string& name) override { hooks_.on_name_lost(name); }
  TagCompiler tag_compiler() override { return regex_tag_compiler(); }
  std::vector<std::string> hosted() override { return hooks_.hosted(); }
  std::size_t hosted_count() override { return hooks_.hosted_count(); }
  bool hosts(std::string_view name) override { return hooks_.hosts(name); }

  EventLoop& loop_;
  Log& log_;
  Hooks hooks_;
  Resolver resolver_{loop_, JoinLoop::concurrent_lookups};
  Resolver background_resolver_{loop_, JoinLoop::concurrent_lookups};
  JoinCommands join_commands_{loop_, log_};
  std::vector<std::unique_ptr<io::Transport>> transport_;  // by shard
  io::MappedMemory memory_;
  std::unique_ptr<Engine> engine_;
  std::optional<member::Member> member_;  // set by start()
  io::Doorbell bell_;
  std::unique_ptr<io::ShardGroup> threads_;
  EventLoop::TimerId timer_ = 0;  // runs the timers of `member_`
  Instant timer_due_ = Instant::max();
};

}  // namespace starling::agent
