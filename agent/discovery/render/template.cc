#include "agent/discovery/render/template.h"

#include <kainjow/mustache.hpp>

namespace starling::agent {
namespace {

namespace mustache = kainjow::mustache;

bool is_letter_or_digit(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

// Converts a tag name to a template key by replacing everything but letters and digits with '_'.
// That includes dots, which mustache reads as nested access.
std::string key_of(std::string_view tag) {
  std::string key(tag);
  for (char& c : key) c = is_letter_or_digit(c) ? c : '_';
  return key;
}

}  // namespace

std::string sanitize_for_template(std::string_view text) {
  std::string out(text);
  for (char& c : out) {
    if (!is_letter_or_digit(c) && c != '.' && c != '-') c = '_';
  }
  return out;
}

std::expected<std::string, std::string> render_template(
    const std::string& text, const std::string& service,
    const std::vector<ServedInstance>& instances, bool stale) {
  mustache::mustache page(text);
  if (!page.is_valid()) return std::unexpected(page.error_message());
  // Values are already sanitized, and the output is not HTML.
  page.set_custom_escape([](const std::string& value) { return value; });
  mustache::data all(mustache::data::type::list);
  for (const ServedInstance& instance : instances) {
    mustache::data tags;
    for (const auto& [key, value] : instance.tags)
      tags.set(key_of(key), sanitize_for_template(value));
    mustache::data one;
    one.set("name", sanitize_for_template(instance.name));
    one.set("id", sanitize_for_template(instance.id));
    one.set("address", instance.address);
    if (instance.port != 0) one.set("port", std::to_string(instance.port));
    one.set("tags", tags);
    one.set("last", &instance == &instances.back());
    all.push_back(one);
  }
  mustache::data data;
  data.set("service", sanitize_for_template(service));
  data.set("count", std::to_string(instances.size()));
  data.set("stale", stale);
  data.set("instances", all);
  return page.render(data);
}

}  // namespace starling::agent
