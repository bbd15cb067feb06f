// Runs the `ordered` and `optimistic` handlers, each from its own cursor.
//
// A handler reads its next event only when its script has finished the previous one, so no queue
// can overflow. Handlers run concurrently with each other and with all other handlers. A cursor
// advances when the script has exited, whatever its status. With a snapshot, a restarted agent
// resumes each handler after its last finished event, so delivery is at least once.
//
// No journal has the events of the other orders. As for all handlers, checkpoints wait until their
// scripts have started, and a graceful exit saves the rest.
//
// A handler is identified by its filter and command. An `ordered` and an `optimistic` filter with
// the same topic and command form one handler, so that a tentative event precedes its confirmation.
// Owned by EventRouter; control thread only.
#pragma once

#include <map>
#include <memory>

#include "agent/base/log/log.h"
#include "agent/handlers/handlers.h"
#include "node/order/ordering.h"

namespace starling::agent {

// For each handler filter, the most events that one of its handlers has not finished.
using HandlerLags = std::map<std::string, std::uint64_t>;

struct HandlerStats {
  std::uint64_t dropped = 0;  // events for which a matching handler did not run
  HandlerLags lags;
};

class OrderedHandlers {
 public:
  // All references must outlive this object, or its hand_over().
  struct Parts {
    EventLoop& loop;
    Log& log;
    order::Ordering& ordering;
    EventHandlers& runner;
    // Stores the cursor of the handler with this key, or removes it if `cursor` is empty.
    std::function<void(const std::string& key, const std::string& cursor)> store;
  };
  // `cursors` are those that an earlier run has stored, by key.
  OrderedHandlers(Parts parts, const std::map<std::string, std::string>& cursors);

  // Replaces the handlers with those of `scripts` that have an `ordered` or `optimistic` filter. A
  // new handler starts at the next event. If only one handler of a filter has a new command, it
  // keeps its cursor.
  void set_scripts(const std::vector<EventScript>& scripts);
  // Starts no more scripts, and runs the event loop until the running ones have exited, for at most
  // `limit`. The sequenced event of a script that is still running is repeated after a restart.
  void stop(Duration limit);
  // Passes the unread events that are in no journal to EventHandlers::defer(), and ends all
  // handlers. Call after stop(), once the member delivers no more events.
  void hand_over();
  // Counts the deliveries that are in no journal, and those that all handlers have read.
  node::Checkpoints::Progress progress() const;

  HandlerLags lags() const;
  // Returns the number of events that were skipped because no script can be started with them.
  std::uint64_t dropped() const { return dropped_; }

 private:
  struct Handler;
  using Handlers = std::map<std::string, std::shared_ptr<Handler>>;  // by key
  static Handlers handlers_of(const std::vector<EventScript>& scripts);
  void subscribe(const std::shared_ptr<Handler>& handler, bool checkpointed);
  void pull(const std::shared_ptr<Handler>& handler);
  void pull_after(Duration delay, const std::shared_ptr<Handler>& handler);
  void run(const std::shared_ptr<Handler>& handler);
  void on_end(const std::shared_ptr<Handler>& handler, const ScriptResult& result);

  const Parts parts_;
  // Callbacks hold only weak pointers, so they do nothing once a handler is removed.
  Handlers handlers_;
  std::uint64_t dropped_ = 0;
  bool stopping_ = false;
};

}  // namespace starling::agent
