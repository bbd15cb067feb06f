// Service discovery: the service index and the DNS server.
//
// Owns and connects these parts. Owned by Servers; control thread only.
#pragma once

#include <expected>
#include <memory>
#include <optional>
#include <string>

#include "agent/api/backend.h"
#include "agent/base/metric_sink.h"
#include "agent/config/config.h"
#include "agent/discovery/dns_server.h"
#include "agent/discovery/service_index.h"
#include "agent/discovery/service_pages.h"
#include "node/incidents/incident.h"

namespace starling::agent {

class Discovery {
 public:
  // All of these must outlive the Discovery.
  struct Parts {
    const Config& config;
    EventLoop& loop;
    Backend& backend;
    Endpoint advertise = {};
    node::ViewSource table = node::complete_view;
    std::function<bool(ContactMonitor::Row)> retains_remote = {};  // see fleet::View::retains()
  };
  // Returns an error if the DNS server cannot listen.
  static std::expected<std::unique_ptr<Discovery>, std::string> open(const Parts& parts);
  Discovery(const Discovery&) = delete;
  Discovery& operator=(const Discovery&) = delete;

  // Returns the DNS server, or nullptr if DNS is not configured.
  const DnsServer* dns() const { return dns_.get(); }
  // Starts, moves or stops the DNS server to match the configuration. If the server cannot listen,
  // returns an error and keeps the previous address.
  std::expected<void, std::string> reload_dns();
  // Requires a DNS server or a directory.
  DnsAnswers& dns_answers() { return *answers_; }
  // Makes the DNS server pass its questions to `forwarder` instead of dns_answers().
  void forward_dns(DnsServer::Forwarder forwarder) { dns_forwarder_ = std::move(forwarder); }
  void add_to(HttpRoutes& routes);
  void collect(MetricSink& sink) const;
  // Call for each engine event, and with the statistics once per second.
  void on_event(const Event& event) { contact_.apply(event); }
  // See fleet::View::confirmed_failures.
  void confirm_failure(ContactMonitor::Row row) { contact_.confirm_failure(EventLoop::now(), row); }
  void on_stats(const starling::Stats& stats);
  node::ViewStatus view() const;
  // Appends the services that have no instance up, unless the member list is unreliable.
  void add_incidents(std::vector<incidents::Incident>& out) const;
  // Returns whether the member `name` has failed and is still served; see ContactMonitor.
  bool retains(std::string_view name) const;

 private:
  explicit Discovery(const Parts& parts);
  void configure_answers();
  std::expected<void, std::string> listen_dns(const std::string& address);

  const Parts parts_;
  ContactMonitor contact_;
  bool logged_stale_ = false;
  // Created for DNS, HTTP or a directory, or once a member has a service tag.
  std::optional<ServiceIndex> services_;
  std::optional<ServicePages> pages_;
  std::optional<DnsAnswers> answers_;
  DnsServer::Forwarder dns_forwarder_;
  std::unique_ptr<DnsServer> dns_;
  std::string dns_address_;  // as configured; empty while dns_ is null
  bool saw_service_tag_ = false;
  CallbackHandle service_tags_;
};

}  // namespace starling::agent
