#include "agent/config/tag_space.h"

#include <utility>
#include <vector>

#include <fmt/format.h>

#include "agent/config/config.h"
#include "agent/config/service_tag.h"
#include "agent/config/services.h"
#include "node/member/mirror/tag_sets.h"
#include "node/member/mirror/tag_text.h"

namespace starling::agent {
namespace {

std::string tag_space_advice(const Tags& tags) {
  const std::size_t bytes = 1 + encode_tags(tags).size();  // metadata starts with a magic byte
  Tags services = tags;
  std::erase_if(services, [](const auto& tag) { return !service_of(tag.first, tag.second); });
  if (services.empty()) {
    return fmt::format(
        "{} are needed; remove or shorten tags, or move large values to the KV store", bytes);
  }
  return fmt::format(
      "{} are needed, {} of them for {} service instances and their check states; remove tags, "
      "shorten service names and ids, or move services to a second agent on this host",
      bytes, encode_tags(services).size() - 1, services.size());
}

}  // namespace

ServiceState service_state(const ServiceSpec& service, std::string state) {
  return {service_key(service), service_value(service), std::move(state)};
}

std::vector<ServiceState> initial_states(const Config& config) {
  std::vector<ServiceState> all;
  for (const ServiceSpec& service : configured_services(config))
    all.push_back(service_state(service, initial_state(service)));
  return all;
}

std::vector<std::string> selectors_of(const ServiceState& service) {
  const ServiceTag instance = *service_of(service.key, service.value);
  return {instance.instance_id(), fmt::format("{}-{}", instance.name, instance.port), instance.name,
          ""};
}

std::string maintenance_state(const Tags& own, const ServiceState& service) {
  if (const auto tag = own.find(service.key); tag != own.end()) {
    if (const auto manual = service_of(tag->first, tag->second); manual && !manual->up)
      return manual->state;
  }
  for (const std::string& selector : selectors_of(service)) {
    if (const auto tag = own.find(maintenance_key(selector)); tag != own.end()) return tag->second;
  }
  return "";
}

std::expected<PublishedTags, std::string> publish_tags(const Tags& own,
                                                       std::span<const ServiceState> services,
                                                       const node::Options& options) {
  PublishedTags result{{own, ""}};
  std::erase_if(result.tags,
                [](const auto& tag) { return tag.first.starts_with(maintenance_key("")); });
  const auto protocol = static_cast<std::uint8_t>(options.protocol);
  const auto encode = [&] { return metadata_of(result.tags, protocol); };
  for (const ServiceState& service : services) result.tags[service.key] = service.value + " down";
  const Tags largest = node::with_reserved_tags(result.tags, options);
  if (const auto fits = metadata_of(largest, protocol); !fits)
    return std::unexpected(fits.error() + ": " + tag_space_advice(largest));
  Tags detailed;
  for (const ServiceState& service : services) {
    const std::string manual = maintenance_state(own, service);
    const std::string& state = manual.empty() ? service.state : manual;
    if (is_available_state(state)) result.tags[service.key] = service.value;
    if (!state.empty()) detailed[service.key] = service.value + " " + state;
  }
  for (auto& [key, value] : detailed) {
    std::swap(result.tags[key], value);
    if (encode()) continue;
    result.tags[key] = value;
    result.shortened = true;
  }
  result.meta = *encode();
  return result;
}

}  // namespace starling::agent
