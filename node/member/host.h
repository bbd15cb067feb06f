// Host: the interface through which a Member reaches the application and the operating system.
//
// The agent, the C library and the simulator implement it. Every function is called on the control
// thread: the one thread at a time that uses the Member. The on_* functions may call the Member,
// except for poll(), drain(), route() and run_timers(). The other functions must not call it.
#pragma once

#include <expected>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "core/api/events.h"
#include "core/api/options.h"
#include "node/error.h"
#include "node/member/base/join_target.h"
#include "node/member/base/tag_expression.h"
#include "node/member/log/level.h"
#include "wire/keyring.h"

namespace starling::member {

// An incoming query that targets this node.
struct SeenQuery {
  std::uint64_t number = 0;  // the engine's handle for the query
  LamportTime time{};
  std::uint32_t id = 0;
  Instant deadline{};
  std::string name;
  std::string payload;
  std::uint32_t flags = 0;  // Query::flag_*
  std::string from = {};    // the originating member
  Endpoint requester = {};  // the destination of responses
  bool relayed = false;     // other members also forward the responses
  std::string signer = {};  // the name of the signing key in the policy; empty if unsigned
};

// A request to resolve a join target.
struct Lookup {
  using Answer = std::expected<JoinTarget, std::string>;
  std::string target;  // "host", "host:port" or "name/host:port"
  std::uint16_t default_port = 0;
  // True for auto-rejoin, which repeats its lookups while no name server responds. They should not
  // delay other lookups.
  bool background = false;
  std::function<void(const Answer&)> done;
};

class Member;

struct MemberOptions {
  bool resolve_name_conflicts = true;  // start votes; the member always responds to those of peers
  bool key_queries = true;             // see KeyManager::allow_queries()
};

// An engine that a host runs and polls, with its Member. Destroying it ends both and frees the
// port.
class Runner {
 public:
  virtual ~Runner() = default;
  virtual Member& member() = 0;
};

class Host {
 public:
  virtual ~Host() = default;

  // Returns the time on the clock that the shards are polled with.
  virtual Instant now() = 0;
  // Returns the clock of Environment::wall_us, which may be wrong. Protocols use Context::time().
  virtual std::uint64_t wall_us() = 0;
  // Requests a poll of shard 0, which has new commands.
  virtual void wake_shard() = 0;
  // Requests a call of Member::poll() at `due`, which is now the earliest deadline. A host that
  // polls after each of its calls of the Member can ignore it.
  virtual void request_poll(Instant due) = 0;
  // Starts a lookup. The host calls `lookup.done` once on the control thread, during this call or
  // later, but not after the Member is destroyed.
  virtual void resolve(Lookup lookup) = 0;

  // Starts a second engine on a port of its own, or returns why it cannot. The host sets the
  // address, the entropy, the seed and the clock's incarnation in `options`, and may lower its
  // capacities. It polls the new Member only after this call, and discards its events.
  virtual std::expected<std::unique_ptr<Runner>, std::string> start_engine(
      EngineOptions /*options*/, MemberOptions) {
    return std::unexpected("this host runs only one engine");
  }

  // Returns false to suppress a line that a peer or client has triggered. `kind` is a static string
  // that names the rate limit; see LogLimiter.
  virtual bool admit_log(std::string_view /*kind*/, unsigned /*lines_per_second*/) { return true; }
  // Writes a line. `text` may contain arbitrary bytes from peers; see printable_lines().
  virtual void log(LogLevel level, std::string_view text) = 0;

  // Receives every engine event, except the results of CommandQueue's commands and the events that
  // a Service or a reader of the DirectDispatcher has taken. Query events are unfiltered and only
  // informational; use on_query(). `event` is valid only during the call.
  virtual void on_event(const Event& event) = 0;
  // Receives an events::Member after the mirror has applied it. `before` is the earlier status, or
  // `none` for a new member.
  virtual void on_member(const Event& event, MemberStatus /*before*/) { on_event(event); }
  // Receives a query that matches the local member and is not internal. Respond with
  // QueryManager::respond().
  virtual void on_query(SeenQuery query) = 0;
  // Reports the keyring that the engine now uses.
  virtual void on_keyring(const Keyring&) {}
  // Reports that the local or a hosted member has lost the vote on its name. The host must stop
  // that member without a leave.
  virtual void on_name_lost(const std::string& name) = 0;

  // Returns the compiler for the tag filters of one incoming query.
  virtual TagCompiler tag_compiler() { return compile_simple_expression; }
  // Describe the hosted members, without the local member. hosts() includes a member that is still
  // being added. It and hosted_count() run for each member event, so a gateway must not scan.
  virtual std::vector<std::string> hosted() { return {}; }
  virtual std::size_t hosted_count() { return hosted().size(); }
  virtual bool hosts(std::string_view /*name*/) { return false; }
};

}  // namespace starling::member
