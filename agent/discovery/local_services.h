// LocalServices: one record for each service instance of this agent, and the sources of its
// results: probes, TTL reports and process exits.
//
// publish_tags() computes the tags from these records. Owned by AgentBackend; control thread only.
#pragma once

#include "agent/base/log/log.h"
#include "agent/config/tag_space.h"
#include "agent/discovery/check_runner.h"
#include "agent/discovery/instance_health.h"
#include "agent/host/process_watch.h"
#include "agent/host/requests.h"
#include "node/error.h"

namespace starling::agent {

class LocalServices {
 public:
  // The loop calls `publish` when states() has changed, once for simultaneous changes. It calls it
  // again after a second if the callback receives ErrorCode::busy or failed.
  using Publish = std::function<void(std::function<void(const Error&)>)>;
  // Receives an encoded SavedReports whenever that changes.
  using Save = std::function<void(std::string)>;
  // `loop` and `log` must outlive this object.
  LocalServices(EventLoop& loop, Log& log, Publish publish, Save save);
  ~LocalServices();
  LocalServices(const LocalServices&) = delete;
  LocalServices& operator=(const LocalServices&) = delete;

  // Replaces the definitions. An instance with the same id and endpoint keeps its results. The
  // caller publishes the new states().
  void set(const std::vector<ServiceSpec>& services);
  // Applies the reports that the previous run has saved, for the rest of their TTLs. Call after the
  // first set(). Damaged content is logged and ignored.
  void restore(std::string_view saved);
  // Applies the result of a TTL check and restarts its timer. Fails with invalid or not_found.
  Error update(const CheckUpdateRequest& request);
  std::vector<ServiceState> states() const;

 private:
  struct Instance {
    InstanceHealth health;
    std::vector<CheckRunner::Id> probes = {};
    std::map<std::string, Instant> reported = {};  // by TTL check; absent once it has expired
  };
  void start_probes(Instance& instance);
  void stop_probes(Instance& instance);
  void on_process(bool running, const std::string& id);
  void record(Instance& instance, std::size_t check, const CheckProbe::Answer& answer);
  std::string target_of(const ServiceSpec& service);  // see SavedReport
  void save_reports();
  // Returns the next expiry.
  Instant expire_reports(Instance& instance, Instant now);
  void advance_at(Instant due);
  void advance();

  EventLoop& loop_;
  Log& log_;
  const Publish publish_;
  const Save save_;
  std::map<std::string, Instance> instances_;  // by id
  EventLoop::TimerId timer_ = 0;
  Instant publish_at_ = Instant::max();
  const std::shared_ptr<int> lifetime_ = std::make_shared<int>();  // for publish_'s callback
  ProcessWatch processes_;
  CheckRunner runner_{loop_};
};

}  // namespace starling::agent
