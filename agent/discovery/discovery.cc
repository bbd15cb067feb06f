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
          &parts.backend.cell_members(), parts.retains_remote),
      checks_(parts.loop, parts.backend.log(),
              [this](TagsRequest change, auto done) {
                // Keep a configured tag when its service's check is removed.
                std::erase_if(change.delete_tags, [this](const std::string& key) {
                  return parts_.config.tags.contains(key);
                });
                if (change.tags.empty() && change.delete_tags.empty()) return done("");
                parts_.backend.change_tags(change, std::move(done));
              },
              {}) {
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
  opened->reload();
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

std::string Discovery::metrics() const {
  const auto gauge = [](std::string_view name, std::string_view help, std::size_t value) {
    return fmt::format("# HELP {0} {1}\n# TYPE {0} gauge\n{0} {2}\n", name, help, value);
  };
  std::string lines = gauge("starling_discovery_stale",
                            "Whether discovery serves the last known instances after losing "
                            "contact with most peers (1) or not (0).",
                            view().stale ? 1 : 0);
  lines += gauge("starling_discovery_retained_members",
                 "Failed members that stale discovery still serves.", contact_.retained());
  const auto services = read_services(parts_.config.services);
  if (!services || services->empty()) return lines;
  lines +=
      "# HELP starling_service_up Whether a local service passes its health check (1) or not "
      "(0).\n# TYPE starling_service_up gauge\n";
  for (const ServiceSpec& service : *services) {
    const bool up = !service.check || checks_.is_up(service.instance_id());
    lines += fmt::format("starling_service_up{{service=\"{}\",id=\"{}\"}} {}\n", service.name,
                         service.instance_id(), up ? 1 : 0);
  }
  return lines;
}

void Discovery::reload() {
  const auto services = read_services(parts_.config.services);
  if (!services) return;
  MembersMirror& members = parts_.backend.members();
  const auto pass_tags_on = [this, &members] {
    if (const auto self = members.find(parts_.config.node_name))
      checks_.on_tags_changed(decode_tags(self->tags));
  };
  pass_tags_on();
  checks_.set(*services);
  own_tags_ = {};
  if (services->empty()) return;
  own_tags_ = members.changes().add([this, pass_tags_on](const MembersMirror::Change& change) {
    if (change.event.name == parts_.config.node_name) pass_tags_on();
  });
}

}  // namespace starling::agent
