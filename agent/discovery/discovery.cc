#include "agent/discovery/discovery.h"

#include <utility>

#include <fmt/format.h>

#include "agent/base/random_seed.h"

namespace starling::agent {
namespace {

ServiceIndex::Options index_options(const Config& config) {
  ServiceIndex::Options options{.members_max = static_cast<std::size_t>(config.members_max)};
  if (!config.service_tags.empty()) options.value_tags = config.service_tags;
  return options;
}

}  // namespace

Discovery::Discovery(const Parts& parts)
    : parts_(parts),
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
  if (config.dns_addr.empty() && config.http_addr.empty()) return;
  services_.emplace(members, index_options(config));
  pages_.emplace(members, *services_);
  if (config.dns_addr.empty()) return;
  const auto ttl = std::chrono::ceil<std::chrono::seconds>(config.dns_ttl);
  answers_.emplace(members, *services_,
                   DnsAnswers::Options{.domain = config.dns_domain,
                                       .ttl_seconds = static_cast<std::uint32_t>(ttl.count()),
                                       .own_name = config.node_name,
                                       .seed = random_seed()});
}

std::expected<std::unique_ptr<Discovery>, std::string> Discovery::open(const Parts& parts) {
  std::unique_ptr<Discovery> opened(new Discovery(parts));
  if (!parts.config.dns_addr.empty()) {
    auto dns = DnsServer::listen(parts.config.dns_addr, parts.loop, parts.backend.log(),
                                 *opened->answers_, {});
    if (!dns) return std::unexpected("Error starting DNS listener: " + dns.error());
    opened->dns_ = std::move(*dns);
  }
  opened->reload();
  return opened;
}

void Discovery::add_to(HttpRoutes& routes) {
  if (pages_) pages_->add_to(routes);
}

std::string Discovery::metrics() const {
  const auto services = read_services(parts_.config.services);
  if (!services || services->empty()) return "";
  std::string lines =
      "# HELP starling_service_up Whether a local service passes its health check (1) or not "
      "(0).\n# TYPE starling_service_up gauge\n";
  for (const ServiceSpec& service : *services) {
    const bool up = !service.check || checks_.is_up(service.name);
    lines += fmt::format("starling_service_up{{service=\"{}\"}} {}\n", service.name, up ? 1 : 0);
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
