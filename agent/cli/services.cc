#include "agent/cli/services.h"

#include <cstdint>
#include <set>
#include <span>

#include <fmt/ranges.h>

#include "agent/base/dns/addresses.h"
#include "agent/cli/columns.h"
#include "agent/cli/command.h"
#include "node/member/base/go_text.h"
#include "node/member/mirror/tag_sets.h"

namespace starling::agent::cli {
namespace {

struct ServicesFlags {
  RequestFlags request;
  std::string service;
  std::vector<std::string> value_tags;
  FlagSet flags() {
    FlagSet set = request.flags();
    set.text({"service", "name", "Show only the instances of this service."}, service);
    set.list({"service-tag", "key",
              "Tag whose value names a service, as in the agent's\n"
              "service_tags. May be repeated. Default: role."},
             value_tags);
    return set;
  }
};

Help services_help() {
  ServicesFlags options;
  return help_text("services [options]",
                   "  Lists the service instances in the cluster: service, member, id, address\n"
                   "  and state. The state includes the reason for a failing check.\n",
                   options.flags());
}

struct ListedInstance {
  std::string service, member, id, address, state;
  std::vector<std::string> tags;
  Tags meta;
  friend auto operator<=>(const ListedInstance&, const ListedInstance&) = default;
};

ListedInstance listed_instance(const MemberInfo& member, const ServiceTag& tag) {
  const Endpoint endpoint = tag.endpoint(member.address);
  const std::string state = tag.state.empty() ? "up" : tag.state;
  return {.service = tag.name,
          .member = member.name,
          .id = tag.instance_id(),
          .address = tag.port == 0 ? format_address(endpoint.address) : format_endpoint(endpoint),
          .state = member.status == "alive" ? state : "member " + member.status,
          .tags = tag.tags,
          .meta = tag.meta};
}

void print_instances_json(const std::set<ListedInstance>& instances, Console& console) {
  auto list = nlohmann::ordered_json::array();
  for (const ListedInstance& one : instances) {
    list.push_back({{"service", one.service},
                    {"member", one.member},
                    {"id", one.id},
                    {"addr", one.address},
                    {"state", one.state},
                    {"tags", one.tags},
                    {"meta", one.meta}});
  }
  print_json(console.out, {{"instances", list}});
}

void print_instances(const std::set<ListedInstance>& instances, Console& console) {
  Columns columns;
  for (const ListedInstance& one : instances) {
    Row row{{one.service},
            {one.member},
            {one.id},
            {one.address},
            {one.state, one.state == "up"               ? Color::green
                        : is_available_state(one.state) ? Color::yellow
                                                        : Color::red}};
    if (!one.tags.empty()) row.push_back({fmt::format("{}", fmt::join(one.tags, ","))});
    columns.add(row);
  }
  columns.print(console.out, console.colored);
  if (!instances.empty()) console.out << "\n";
}

int run_services(std::span<const std::string> arguments, Console& console) {
  ServicesFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, services_help(), console);
  if (!positional) return positional.error();
  if (!options.service.empty() && !is_valid_service_name(options.service)) {
    return console.fail("Invalid service name: use letters, digits, '-' and '_'");
  }
  if (options.value_tags.empty()) options.value_tags = {"role"};
  std::optional<RpcClient> client = connect(options.request.rpc, console);
  if (!client) return 1;
  std::set<ListedInstance> instances;
  const InstanceFilter filter{.service = to_lower(options.service),
                              .status = "(alive|leaving|failed)",
                              .value_tags = options.value_tags};
  const auto done =
      visit_instances(*client, filter, [&](const MemberInfo& member, const ServiceTag& tag) {
        instances.insert(listed_instance(member, tag));
      });
  if (!done) return console.fail("Error retrieving members: " + done.error().text);
  options.request.format.json() ? print_instances_json(instances, console)
                                : print_instances(instances, console);
  return 0;
}

}  // namespace

std::expected<void, Error> visit_instances(RpcClient& client, const InstanceFilter& filter,
                                           const InstanceVisitor& visit) {
  const bool all = filter.service.empty();
  std::set<std::string> seen;
  const auto ask = [&](const std::string& key, const std::string& value) {
    const MembersFilteredRequest request{
        .name = {}, .status = filter.status, .tags = {{key, value}}};
    return client.members_filtered(request, [&](const MemberInfo& member) {
      if (!seen.insert(member.name).second) return;
      for (const ServiceTag& tag : services_of(encode_tags(member.tags), filter.value_tags)) {
        if (all || tag.name == filter.service) visit(member, tag);
      }
    });
  };
  const std::string prefix = std::string(service_tag_prefix) + filter.service;
  auto asked = ask(all ? prefix + "*" : prefix, ".+");
  for (const std::string& key : filter.value_tags) {
    if (asked) asked = ask(key, all ? ".+" : "(?i)" + filter.service);
  }
  if (asked && !all) asked = ask(prefix + ".*", ".+");
  return asked;
}

Command services_command() {
  return {"services", "List service instances and their health", services_help(), run_services};
}

}  // namespace starling::agent::cli
