#include "agent/discovery/render/template.h"

#include <set>

#include <kainjow/mustache.hpp>

#include "node/member/base/go_text.h"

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

using TemplateNames = std::set<std::string>;

// Returns the first name in `section` that is not in scope. The library would render it as nothing.
std::optional<std::string> unknown_name(const mustache::component<std::string>& section,
                                        TemplateNames names) {
  const std::string& opened = section.tag.name;
  if (section.tag.type == mustache::tag_type::section_begin) {
    names.insert(".");
    if (opened.ends_with("instances"))
      names.insert(
          {"name", "id", "address", "port", "last", "service", "tags.", "meta.", "tagged."});
    if (opened == "services") names.insert({"service", "last"});
    if (opened.starts_with("by_name.")) names.insert("service");
  }
  for (const auto& child : section.children) {
    using enum mustache::tag_type;
    const std::string& name = child.tag.name;
    if (child.tag.type == text || child.tag.type == comment || child.tag.type == set_delimiter)
      continue;
    const std::string prefix = name.substr(0, name.find('.') + 1), key = name.substr(prefix.size());
    const bool known =
        key.empty() ? name == "." && names.contains(name)
                    : names.contains(name) ||
                          (prefix.size() > 1 && names.contains(prefix) && key == key_of(key));
    if (!known || child.tag.type == partial) return name;
    if (auto inner = unknown_name(child, names)) return inner;
  }
  return std::nullopt;
}

mustache::data template_object(const Tags& tags) {
  mustache::data object;
  for (const auto& [key, value] : tags) object.set(key_of(key), sanitize_for_template(value));
  return object;
}

// Returns `count`, `instances` and, for a single service, `service`.
mustache::data template_data(const ServedServices& services) {
  std::size_t left = 0;
  for (const auto& [name, instances] : services) left += instances.size();
  mustache::data data, all(mustache::data::type::list);
  data.set("count", std::to_string(left));
  for (const auto& [name, instances] : services) {
    if (services.size() == 1) data.set("service", sanitize_for_template(name));
    for (const ServedInstance& instance : instances) {
      mustache::data one, tagged;
      for (const std::string& tag : instance.service_tags) tagged.set(key_of(tag), true);
      one.set("service", sanitize_for_template(name));
      one.set("name", sanitize_for_template(instance.name));
      one.set("id", sanitize_for_template(instance.id));
      one.set("address", instance.address);
      if (instance.port != 0) one.set("port", std::to_string(instance.port));
      one.set("tags", template_object(instance.tags));
      one.set("meta", template_object(instance.meta));
      one.set("tagged", tagged);
      one.set("last", --left == 0);
      all.push_back(one);
    }
  }
  data.set("instances", all);
  return data;
}

}  // namespace

std::string sanitize_for_template(std::string_view text) {
  std::string out(text);
  for (char& c : out) {
    if (!is_letter_or_digit(c) && c != '.' && c != '-') c = '_';
  }
  return out;
}

std::expected<std::string, std::string> render_template(const std::string& text,
                                                        const ServedServices& services,
                                                        bool stale) {
  mustache::context<std::string> context;
  mustache::context_internal<std::string> parsing(context);
  mustache::component<std::string> root;
  std::string error;
  mustache::parser<std::string>{text, parsing, root, error};
  if (!error.empty()) return std::unexpected(error);
  TemplateNames names{"count", "stale", "instances", "services"};
  if (services.size() == 1) names.insert("service");
  mustache::data data = template_data(services), list(mustache::data::type::list), by_name;
  for (const auto& service : services) {
    mustache::data one = template_data({service});
    one.set("last", &service == &*services.rbegin());
    list.push_back(one);
    by_name.set(service.first, one);
    for (const char* const field : {"", ".count", ".instances"})
      names.insert("by_name." + service.first + field);
  }
  if (const auto name = unknown_name(root, names))
    return std::unexpected("unknown name " + go_quote(*name) +
                           " in the Mustache template; see 'starling help render'");
  data.set("services", list);
  data.set("by_name", by_name);
  data.set("stale", stale);
  mustache::mustache page(text);
  // Values are already sanitized, and the output is not HTML.
  page.set_custom_escape([](const std::string& value) { return value; });
  return page.render(data);
}

}  // namespace starling::agent
