#include "agent/discovery/discovery.h"

#include <utility>

#include <fmt/format.h>

#include "agent/base/random_seed.h"
#include "core/api/options.h"

namespace starling::agent {
namespace {

ServiceIndex::Options index_options(const Config& config, ContactMonitor& contact) {
  ServiceIndex::Options options{.contact = &contact};
  if (!config.service_tags.empty()) options.value_tags = config.service_tags;
  return options;
}

}  // namespace

Discovery::Discovery(const Parts& parts)
    : parts_(parts),
      contact_(
          parts.backend.members(), parts.advertise,
          SwimOptions::of(profile_from(parts.config.profile).value_or(Profile::lan)).probe_interval,
          &parts.backend.cell_members(), parts.retains_remote) {
  const Config& config = parts.config;
  MembersMirror& members = parts.backend.members();
  if (config.http_addr.empty() && config.view != "all") {
    service_tags_ = members.changes().add([this](const MembersMirror::Change& change) {
      saw_service_tag_ =
          saw_service_tag_ || as_text(change.event.meta).contains(service_tag_prefix);
    });
    return;
  }
  services_.emplace(members, index_options(config, contact_));
  pages_.emplace(members, *services_, [this] { return view(); });
}

std::expected<void, std::string> Discovery::reload_dns() {
  const std::string& address = parts_.config.dns_addr;
  if (!address.empty() || parts_.config.view == "all") configure_answers();
  if (address == dns_address_) return {};
  const std::string previous = dns_address_;
  auto listening = listen_dns(address);
  if (listening) return {};
  if (const auto restored = listen_dns(previous); !restored)
    listening.error() += "; " + restored.error();
  return listening;
}

std::expected<void, std::string> Discovery::listen_dns(const std::string& address) {
  // Close first, because the old and the new address may overlap.
  dns_.reset();
  dns_address_.clear();
  if (address.empty()) return {};
  auto server = DnsServer::listen(address, parts_.loop, parts_.backend.log(), *answers_,
                                  {.forwarder = &dns_forwarder_});
  if (!server) return std::unexpected("Error starting DNS listener: " + server.error());
  dns_ = std::move(*server);
  dns_address_ = address;
  return {};
}

// Replaces answers_ in place, so the reference of a running server stays valid.
void Discovery::configure_answers() {
  const Config& config = parts_.config;
  MembersMirror& members = parts_.backend.members();
  if (!services_) services_.emplace(members, index_options(config, contact_));
  const auto ttl = std::chrono::ceil<std::chrono::seconds>(config.dns_ttl);
  answers_.emplace(members, *services_,
                   DnsAnswers::Options{.domain = config.dns_domain,
                                       .ttl_seconds = static_cast<std::uint32_t>(ttl.count()),
                                       .own_name = config.node_name,
                                       .seed = random_seed(),
                                       .view = [this] { return view(); },
                                       .contact = &contact_});
}

std::expected<std::unique_ptr<Discovery>, std::string> Discovery::open(const Parts& parts) {
  std::unique_ptr<Discovery> opened(new Discovery(parts));
  if (const auto started = opened->reload_dns(); !started) return std::unexpected(started.error());
  return opened;
}

void Discovery::add_to(HttpRoutes& routes) {
  if (pages_) pages_->add_to(routes);
}

void Discovery::on_stats(const starling::Stats& stats) {
  contact_.tick(EventLoop::now(), stats.hosted_alive);
  if (saw_service_tag_ && !services_ && parts_.config.cell.empty())
    services_.emplace(parts_.backend.members(), index_options(parts_.config, contact_));
  if (std::exchange(logged_stale_, contact_.stale()) == contact_.stale()) return;
  Log& log = parts_.backend.log();
  if (!logged_stale_) return log.info("agent: Discovery is current again");
  log.warn(
      "agent: Discovery is stale: most peers are unreachable, so their services stay listed; check "
      "this agent's network");
}

node::ViewStatus Discovery::view() const {
  node::ViewStatus status = parts_.table();
  status.stale |= contact_.stale();
  return status;
}

bool Discovery::retains(std::string_view name) const {
  const auto row = parts_.backend.members().row_of(name);
  return row && contact_.retains(*row);
}

void Discovery::add_incidents(std::vector<incidents::Incident>& out) const {
  if (!services_ || view().stale || !view().incomplete.empty()) return;
  for (std::size_t added = 0; const auto& [name, service] : services_->all()) {
    if (service.instances_up > 0 || service.instances == 0) continue;
    out.push_back(make_incident(incidents::Kind::service_down, name,
                                fmt::format("0 of {} instances are up", service.instances)));
    if (++added > incidents::subjects_max) return;
  }
}

void Discovery::collect(MetricSink& sink) const {
  sink.detail("members_incomplete", view().incomplete.empty() ? 0 : 1);
  sink.add("starling_discovery_stale", view().stale ? 1 : 0,
           "Whether discovery serves the last known instances after losing "
           "contact with most peers (1) or not (0).");
  sink.add("starling_discovery_retained_members", contact_.retained(),
           "Failed members that stale discovery still serves.");
}

}  // namespace starling::agent
