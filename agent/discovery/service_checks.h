// Runs the health checks of local services and publishes the results in the agent's tags.
//
// Checks run on a worker thread. As in HAProxy, a service goes up after `rise` consecutive
// successes and down after `fall` consecutive failures. While results contradict the state, the
// check repeats after one second. To keep a flapping check from flooding the cluster, state changes
// are published at most once per `tags_interval`, batched across services.
// A new reason for a failure has a separate limit, so that it never delays a state change. TTL
// checks run on the control thread and follow each report. Services are keyed by instance id.
//
// Operators may also edit these tags. A state change is therefore written only once, and a later
// manual edit stays, with one exception: a tag that shows a failing service as up is corrected.
// Owned by Discovery; control thread only.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "agent/base/event_loop.h"
#include "agent/base/log/log.h"
#include "agent/config/services.h"
#include "agent/discovery/check_probe.h"
#include "agent/host/requests.h"
#include "io/thread/thread.h"
#include "node/error.h"

namespace starling::agent {

// The up/down state of one service, with rise and fall counting. Value type.
class CheckedState {
 public:
  explicit CheckedState(bool up = false) : up_(up) {}
  // Records a check result. Returns whether the state changed.
  bool take(bool healthy, const CheckSpec& check);
  bool up() const { return up_; }
  bool is_contradicted() const { return contradictions_ > 0; }

 private:
  bool up_;
  int contradictions_ = 0;  // consecutive results that contradict the state
};

class ServiceChecks {
 public:
  struct Options {
    Duration tags_interval = std::chrono::seconds(10);
    Duration recheck_interval = std::chrono::seconds(1);
  };
  // Changes the agent's tags. The callback receives an error, or an empty string on success.
  using ChangeTags =
      std::function<void(const TagsRequest&, std::function<void(const Error& error)>)>;

  ServiceChecks(EventLoop& loop, Log& log, ChangeTags change_tags, const Options& options);
  ~ServiceChecks();
  ServiceChecks(const ServiceChecks&) = delete;
  ServiceChecks& operator=(const ServiceChecks&) = delete;

  // Replaces the checked services. A new service starts as down; if its tag marks it as up, the tag
  // is corrected. A known service with an unchanged tag key and endpoint keeps its state until its
  // check contradicts it.
  void set(const std::vector<ServiceSpec>& services);
  // Call with the agent's current tags. A service that was manually set to up while its check fails
  // is set to down again immediately.
  void on_tags_changed(const Tags& tags);
  // Applies the result of a TTL check and restarts its timer. Returns an error, or "" on success.
  Error update(const CheckUpdateRequest& request);
  // Returns the state of a checked service. The tags may lag behind it.
  bool is_up(const std::string& name) const {
    const auto service = services_.find(name);
    return service != services_.end() && service->second.up;
  }

 private:
  // Worker thread only.
  struct Checked {
    CheckSpec check;
    CheckProbe probe;
    CheckedState state;
    EventLoop::TimerId timer = 0;
  };
  struct Verdict {
    ServiceSpec service;
    bool up = false;
    bool pending = false;      // not yet published in the tags
    std::string reason = {};   // why the check fails
    Instant reported_at = {};  // the start of the current TTL period
    EventLoop::TimerId ttl_timer = 0;
    std::string tag_value() const { return service_value(service, up, reason); }
  };
  bool start_worker();
  void replace_probes(const std::map<std::string, Verdict>& services, std::uint64_t round);
  void ask(const std::string& name);
  void on_answer(const std::string& name, const CheckProbe::Answer& answer);

  void arm_ttl(Verdict& verdict);
  void on_result(const std::string& name, const CheckProbe::Answer& result);
  void schedule_reasons();
  void publish_reasons();
  void schedule_publish();
  void publish_pending();
  void publish(const std::vector<std::string>& names);

  EventLoop& loop_;
  Log& log_;
  const ChangeTags change_tags_;
  const Options options_;
  std::map<std::string, Verdict> services_;
  Tags tags_;                  // the agent's last known tags
  int changes_in_flight_ = 0;  // tag changes in flight, which `tags_` may not show yet
  std::uint64_t round_ = 0;    // incremented by set(); results of earlier rounds are ignored
  Instant last_published_{};   // when pending states were last published
  Instant reasons_published_{};
  EventLoop::TimerId timer_ = 0, reasons_timer_ = 0;
  // lifetime token for callbacks that the worker posts
  std::shared_ptr<int> lifetime_ = std::make_shared<int>();

  EventLoop worker_loop_;  // worker thread only, except post()
  // worker thread only, like worker_round_
  std::map<std::string, std::unique_ptr<Checked>> checked_;
  std::uint64_t worker_round_ = 0;
  io::Thread worker_;
};

}  // namespace starling::agent
