// Whether the services of this machine work, told to all members by the agent's tags.
//
// A thread of its own asks them; so many answers alike change what is believed, as in HAProxy.
// While an answer speaks against it, the next one is asked for after a second. A check that flaps
// must not shake the cluster: tags change at most every `tags_interval`, several services at once.
// People change these tags, too. So each new verdict is held against the tags as they are, once,
// and between verdicts only a tag that calls a failing service up is corrected.
// Owned by Discovery, control thread only.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "agent/config/services.h"
#include "agent/discovery/check_probe.h"
#include "agent/log/log.h"
#include "agent/loop/event_loop.h"
#include "agent/members/requests.h"
#include "io/thread/thread.h"

namespace starling::agent {

// What is believed of one service. A value.
class CheckedState {
 public:
  explicit CheckedState(bool up = false) : up_(up) {}
  // Whether that has changed it.
  bool take(bool well, const CheckSpec& check);
  bool up() const { return up_; }
  bool doubted() const { return against_ > 0; }

 private:
  bool up_;
  int against_ = 0;  // answers in a row that speak against it
};

class ServiceChecks {
 public:
  struct Options {
    Duration tags_interval = std::chrono::seconds(10);
    Duration doubt_interval = std::chrono::seconds(1);
  };
  // Changes the agent's tags; the text is what was wrong.
  using ChangeTags =
      std::function<void(const TagsRequest&, std::function<void(const std::string& error)>)>;

  ServiceChecks(EventLoop& loop, Log& log, ChangeTags change_tags, const Options& options);
  ~ServiceChecks();
  ServiceChecks(const ServiceChecks&) = delete;
  ServiceChecks& operator=(const ServiceChecks&) = delete;

  // What is to be checked from now on. New services are down, and taken out if the tags say
  // otherwise. Where the port is as before the state is, too: another check speaks against it
  // first.
  void set(const std::vector<ServiceSpec>& services);
  // The agent's tags are these now. A service that was put back by hand while its check fails is
  // taken out again at once.
  void hear_tags(const Tags& tags);
  // Of a service with a check; tags may say so a little later.
  bool is_up(const std::string& name) const {
    const auto service = services_.find(name);
    return service != services_.end() && service->second.up;
  }

 private:
  // Of the worker.
  struct Checked {
    CheckSpec check;
    CheckProbe probe;
    CheckedState state;
    EventLoop::TimerId timer = 0;
  };
  struct Verdict {
    ServiceSpec service;
    bool up = false;
    bool pending = false;  // the tags have still to follow it
  };
  bool start_worker();
  void ask(const std::string& name);
  void on_answer(const std::string& name, const CheckProbe::Answer& answer);

  void on_change(const ServiceSpec& service, bool up, const std::string& text);
  void tell_soon();
  void tell_pending();
  void tell(const std::vector<std::string>& names);

  EventLoop& loop_;
  Log& log_;
  const ChangeTags change_tags_;
  const Options options_;
  std::map<std::string, Verdict> services_;
  Tags tags_;                // the agent's, as last heard
  int unanswered_ = 0;       // changes that `tags_` may not show yet
  std::uint64_t round_ = 0;  // of set(): what is told of an earlier one does not count
  Instant told_{};           // when pending verdicts were last told
  EventLoop::TimerId timer_ = 0;
  std::shared_ptr<int> here_ = std::make_shared<int>();  // gone with us, for what the worker posts

  EventLoop worker_loop_;                                    // the worker's, but for post()
  std::map<std::string, std::unique_ptr<Checked>> checked_;  // the worker's, as the next
  std::uint64_t worker_round_ = 0;
  io::Thread worker_;
};

}  // namespace starling::agent
