#include "agent/config/tag_space.h"

#include <utility>
#include <vector>

#include <fmt/format.h>

#include "agent/config/service_tag.h"
#include "agent/config/services.h"
#include "node/member/mirror/tag_sets.h"
#include "node/member/mirror/tag_text.h"

namespace starling::agent {
namespace {

void drop_check_reason(Tags& tags, const ServiceSpec& service) {
  const auto tag = tags.find(service_key(service));
  if (tag != tags.end() && is_marked_down(tag->first, tag->second))
    tag->second = service_value(service, false);
}

// Returns the longest form that the checks can require.
Tags with_services_down(Tags tags, const std::vector<ServiceSpec>& checked) {
  for (const ServiceSpec& service : checked) {
    drop_check_reason(tags, service);
    const std::string down = service_value(service, false);
    std::string& value = tags[service_key(service)];
    if (value.size() < down.size()) value = down;
  }
  return tags;
}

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

std::expected<node::FittedTags, std::string> fit_tags(Tags tags, const Config& config) {
  const auto protocol = static_cast<std::uint8_t>(config.protocol);
  std::vector<ServiceSpec> checked = valid_services(config.services);
  std::erase_if(checked, [](const ServiceSpec& service) { return !service.check; });
  const Tags longest = with_services_down(tags, checked);
  if (const auto fits = metadata_of(longest, protocol); !fits) {
    return std::unexpected(fits.error() + ": " + tag_space_advice(longest));
  }
  auto meta = metadata_of(tags, protocol);
  for (; !meta && !checked.empty(); checked.pop_back()) {
    drop_check_reason(tags, checked.back());
    meta = metadata_of(tags, protocol);
  }
  if (!meta) return std::unexpected(meta.error());
  return node::FittedTags{.tags = std::move(tags), .meta = std::move(*meta)};
}

}  // namespace starling::agent
