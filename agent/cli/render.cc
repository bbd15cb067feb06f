#include <csignal>

#include <algorithm>
#include <chrono>
#include <set>
#include <sstream>
#include <utility>

#include "agent/api/member_filter.h"
#include "agent/base/dns/addresses.h"
#include "agent/base/event_loop.h"
#include "agent/cli/command.h"
#include "agent/cli/interrupt.h"
#include "agent/cli/services.h"
#include "agent/config/service_tag.h"
#include "agent/discovery/render/debouncer.h"
#include "agent/discovery/render/swap.h"
#include "agent/discovery/render/template.h"
#include "core/base/endpoint.h"
#include "io/storage/text_file.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

constexpr Duration render_poll_interval = std::chrono::milliseconds(500);
constexpr Duration render_poll_interval_max = std::chrono::seconds(5);
// Delay before retrying a failed render if the instances have not changed.
constexpr Duration retry_interval = std::chrono::seconds(30);
// Keeps two writers of one file from reloading continuously.
constexpr Duration output_repair_delay = std::chrono::seconds(5);

struct RenderFlags {
  RpcFlags rpc;
  std::vector<std::string> services;
  std::string template_path, wait = "2s:10s";
  std::vector<std::string> service_tags;  // empty means {"role"}
  FileSwap file;
  bool once = false, allow_empty = false;
  FlagSet flags() {
    FlagSet set;
    set.list({"service", "name", "Service to render. May be repeated."}, services);
    set.list({"service-tag", "key",
              "Tag whose value names a service, as in the agent's\n"
              "service_tags. Can be repeated. Default: role."},
             service_tags);
    set.text({"template", "path", "Path of the mustache template."}, template_path);
    set.text({"out", "path", "Path of the file to write."}, file.path);
    set.text(
        {"check", "command", "Command that validates the new file; failure restores the old one."},
        file.check);
    set.text({"reload", "command", "Command that makes the program load the new file."},
             file.reload);
    set.text({"wait", "2s:10s",
              "MIN:MAX. Render after MIN without a change, but at most\n"
              "MAX after the first change."},
             wait);
    set.boolean({"once", "", "Render once and exit."}, once);
    set.boolean({"allow-empty", "", "Render even if no instance is up."}, allow_empty);
    rpc.define(set);
    return set;
  }
};

Help render_help() {
  RenderFlags options;
  return help_text(
      "render -service name -template path -out path [options]",
      "  Renders a file from the instances of services whenever they or the template\n"
      "  change, then runs the reload command. Runs until interrupted. Example template:\n\n"
      "    {{#instances}}{{#port}}server {{address}}:{{port}};{{/port}}{{/instances}}\n\n"
      "  A template has count, stale, instances, services and by_name.NAME. Each service\n"
      "  has service, count and instances. Each instance has service, name, id, address,\n"
      "  port, last, tags.KEY, meta.KEY and tagged.TAG. Any other name is an error.\n",
      options.flags());
}

std::string address_text(const IpAddress& address) {
  const IpAddress plain = unmapped(address);
  const std::string text = format_address(plain);
  return plain.bytes().size() == 16 ? "[" + text + "]" : text;
}

// Returns the instances that are up, sorted by name.
std::expected<std::vector<ServedInstance>, Error> instances_of(RpcClient& client,
                                                               const RenderFlags& options,
                                                               const std::string& service) {
  std::set<ServedInstance> found;
  const InstanceFilter filter{.service = service,
                              .status = std::string(serving_status),
                              .value_tags = options.service_tags};
  const auto asked =
      visit_instances(client, filter, [&](const MemberInfo& member, const ServiceTag& tag) {
        if (!tag.up) return;
        found.insert({.name = member.name,
                      .address = address_text(tag.endpoint(member.address).address),
                      .port = tag.port,
                      .tags = member.tags,
                      .id = tag.instance_id(),
                      .service_tags = tag.tags,
                      .meta = tag.meta});
      });
  if (!asked) return std::unexpected(asked.error());
  return std::vector<ServedInstance>(found.begin(), found.end());
}

struct RenderInput {
  std::string incomplete;  // why the agent's member list is incomplete; empty if it is complete
  bool stale = false;
  ServedServices services;
  std::expected<std::string, std::string> text;  // of the template
  friend bool operator==(const RenderInput&, const RenderInput&) = default;
};

// Reads the status first, so that a list from before the end of a join is never used.
std::expected<RenderInput, std::string> input_of(RpcClient& client, const RenderFlags& options) {
  auto stats = client.stats();
  if (!stats) return std::unexpected(stats.error());
  Tags& status = (*stats)["starling"];
  RenderInput input{.text = io::read_text_file(options.template_path)};
  input.stale = status["discovery_stale"] == "1";
  if (status["members_incomplete"] == "1") {
    input.incomplete = "Member list is incomplete: " + status["not_ready"];
    return input;
  }
  for (const std::string& service : options.services) {
    auto instances = instances_of(client, options, service);
    if (!instances && instances.error().code == ErrorCode::not_ready) {
      input.incomplete = "Member list is incomplete: " + instances.error().text;
      return input;
    }
    if (!instances) return std::unexpected(instances.error().text);
    input.services[service] = std::move(*instances);
  }
  return input;
}

// Renders and installs the file. Returns its content after the commands, or an error.
// `rendered` holds the instances of the last call, which an empty service keeps so that it does not
// delay the others.
std::expected<std::string, std::string> render_file(RenderFlags& options, const RenderInput& input,
                                                    ServedServices& rendered,
                                                    const Console& console) {
  if (!input.incomplete.empty())
    return std::unexpected(input.incomplete + "; leaving " + options.file.path + " unchanged");
  ServedServices services = input.services;
  std::string counts;
  for (auto& [name, instances] : services) {
    if (instances.empty() && !options.allow_empty) {
      const std::string error = "No instance of " + name + " is up; ";
      if (services.size() == 1 || rendered.empty())
        return std::unexpected(error + "leaving " + options.file.path +
                               " unchanged (see -allow-empty)");
      console.errors() << error << "keeping its last instances (see -allow-empty)\n";
      instances = rendered.at(name);
    }
    counts += fmt::format(" service={} instances={}", name, instances.size());
  }
  rendered = services;
  if (!input.text) return std::unexpected(input.text.error());
  if (input.text->empty()) return std::unexpected(options.template_path + " is empty");
  const auto content = render_template(*input.text, services, input.stale);
  if (!content) return std::unexpected(options.template_path + ": " + content.error());
  const auto swapped = swap_file(options.file, *content);
  options.file.reload_pending = !swapped;
  if (!swapped) return std::unexpected(swapped.error());
  std::string installed = io::read_text_file(options.file.path).value_or("");
  if (*swapped == Swapped::yes) {
    console.out << "Rendered " << options.file.path << ":" << counts
                << (input.stale ? " stale=true\n" : "\n") << std::flush;
  }
  return installed;
}

// Prints each different error once. Returns false if it is interrupted first.
bool reconnect(std::optional<RpcClient>& client, const RpcFlags& rpc,
               const InterruptDescriptor& interrupt, const Console& console) {
  for (std::string reported; !interrupt.wait(std::chrono::seconds(1));) {
    std::ostringstream error;
    Console attempt{.out = error, .err = error};
    if (auto next = connect(rpc, attempt)) {
      client.emplace(std::move(*next)).interrupt_by(interrupt.descriptor());
      return true;
    }
    if (std::exchange(reported, error.str()) != error.str())
      console.errors() << reported << std::flush;
  }
  return false;
}

int follow(std::optional<RpcClient> client, RenderFlags options, const DebounceTimes& times,
           const Console& console) {
  const InterruptDescriptor interrupt;
  client->interrupt_by(interrupt.descriptor());
  Debouncer debouncer(times);
  std::optional<RenderInput> before;
  ServedServices last;
  std::optional<std::string> installed;  // the file after the last success
  Instant retry = Instant::max();
  Duration request_time{};
  for (;;) {
    const Instant began = EventLoop::now();
    auto now = input_of(*client, options);
    if (!now && interrupt.interrupted()) return 0;
    if (!now && !before) return console.fail("Error retrieving members: " + now.error());
    if (!now) {
      console.errors() << "Error retrieving members: " << now.error() << "; reconnecting\n"
                       << std::flush;
      if (!reconnect(client, options.rpc, interrupt, console)) return 0;
      continue;
    }
    const Instant seen = EventLoop::now();
    if (now != before) debouncer.changed(seen);
    before = std::move(*now);
    if (installed && installed != io::read_text_file(options.file.path).value_or(""))
      retry = std::min(retry, seen + output_repair_delay);
    if (debouncer.should_fire(seen) || seen >= retry ||
        (installed && !io::file_exists(options.file.path))) {
      const auto rendered = render_file(options, *before, last, console);
      if (!rendered) console.errors() << rendered.error() << "\n" << std::flush;
      installed = rendered ? std::optional(*rendered) : std::nullopt;
      retry = rendered ? Instant::max() : EventLoop::now() + retry_interval;
    }
    // Poll less often when requests are slow, as in a large cluster. A single one may be a
    // failover.
    const Duration usual = std::min(std::exchange(request_time, seen - began), seen - began);
    const Duration pause = std::clamp(10 * usual, render_poll_interval, render_poll_interval_max);
    if (interrupt.wait(std::chrono::ceil<std::chrono::milliseconds>(pause))) return 0;
  }
}

int run_render(std::span<const std::string> arguments, Console& console) {
  RenderFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, render_help(), console);
  if (!positional) return positional.error();
  if (!positional->empty())
    return refuse("render takes no arguments; repeat -service.", render_help(), console);
  if (options.services.empty() || options.template_path.empty() || options.file.path.empty()) {
    return refuse("-service, -template and -out are required.", render_help(), console);
  }
  for (std::string& service : options.services) {
    if (!is_valid_service_name(service))
      return console.fail("Invalid service name: use letters, digits, '-' and '_'");
    service = to_lower(service);
  }
  if (options.service_tags.empty()) options.service_tags = {"role"};
  const auto times = DebounceTimes::from(options.wait);
  if (!times) return console.fail("-wait: " + times.error());
  // Block SIGPIPE, so that a check or reload command that does not read its input cannot kill this
  // process. A reload by a service manager needs no action either.
  sigset_t blocked;
  ::sigemptyset(&blocked);
  ::sigaddset(&blocked, SIGPIPE);
  if (isatty(STDERR_FILENO) != 1) ::sigaddset(&blocked, SIGHUP);
  ::pthread_sigmask(SIG_BLOCK, &blocked, nullptr);
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  if (!options.once) return follow(std::move(client), options, *times, console);
  const auto input = input_of(*client, options);
  if (!input) return console.fail("Error retrieving members: " + input.error());
  ServedServices none;
  const auto rendered = render_file(options, *input, none, console);
  return rendered ? 0 : console.fail(rendered.error());
}

}  // namespace

Command render_command() {
  return {"render", "Render a service's instances to a file", render_help(), run_render};
}

}  // namespace starling::agent::cli
