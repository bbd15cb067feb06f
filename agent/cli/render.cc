#include <csignal>

#include <algorithm>
#include <chrono>
#include <set>

#include "agent/base/go_text.h"
#include "agent/base/text_file.h"
#include "agent/cli/command.h"
#include "agent/cli/interrupt.h"
#include "agent/dns/addresses.h"
#include "agent/loop/event_loop.h"
#include "agent/members/service_tag.h"
#include "agent/render/debouncer.h"
#include "agent/render/swap.h"
#include "agent/render/template.h"
#include "core/base/endpoint.h"

namespace starling::agent::cli {
namespace {

constexpr Duration look_interval = std::chrono::milliseconds(500);
// After a command has failed, nothing else having changed.
constexpr Duration retry_interval = std::chrono::seconds(30);

struct RenderFlags {
  RpcFlags rpc;
  std::string service, template_path, wait = "2s:10s";
  std::vector<std::string> service_tags;  // none: role
  FileSwap file;
  bool once = false, allow_empty = false;
  FlagSet flags() {
    FlagSet set;
    set.text({"service", "name", "Whose instances are wanted: svc.NAME among the tags, or role."},
             service);
    set.list({"service-tag", "key",
              "A tag whose value names a service, as in the agent's\n"
              "service_tags. Can be given several times. Default: role."},
             service_tags);
    set.text({"template", "path", "A mustache template."}, template_path);
    set.text({"out", "path", "The file to be made of it."}, file.path);
    set.text({"check", "command", "Fails if the new file is wrong: the old one is put back then."},
             file.check);
    set.text({"reload", "command", "Makes the new file count."}, file.reload);
    set.text({"wait", "2s:10s",
              "How long nothing must have changed, and how long to wait\n"
              "for that at most."},
             wait);
    set.boolean({"once", "", "Make the file now, and end."}, once);
    set.boolean({"allow-empty", "", "Make it also when there is no instance."}, allow_empty);
    rpc.define(set);
    return set;
  }
};

Help render_help() {
  RenderFlags options;
  return help_text("render -service name -template path -out path [options]",
                   "  Makes a file of the instances of a service, again whenever they change,\n"
                   "  and has a program read it. Until interrupted.\n\n"
                   "    {{#instances}}server {{address}}:{{port}};{{/instances}}\n",
                   options.flags());
}

std::string address_text(const IpAddress& address) {
  const IpAddress plain = unmapped(address);
  const std::string text = format_address(plain);
  return plain.bytes().size() == 16 ? "[" + text + "]" : text;
}

// Those that are up, by name. The agent looks for them, so that a large cluster is not sent here.
std::expected<std::vector<ServedInstance>, std::string> instances_of(RpcClient& client,
                                                                     const RenderFlags& options) {
  std::set<ServedInstance> found;
  std::set<std::string> seen;
  const auto ask = [&](const std::string& key, const std::string& value) {
    const MembersFilteredRequest filter{.name = {}, .status = "alive", .tags = {{key, value}}};
    return client.members_filtered(filter, [&](MemberInfo&& member) {
      const auto tag = member.tags.find(key);
      const auto offer = tag == member.tags.end() ? std::nullopt : service_of(key, tag->second);
      if (!seen.insert(member.name).second || (offer && !offer->up)) return;
      found.insert({.name = std::move(member.name),
                    .address = address_text(member.address),
                    .port = offer ? offer->port : std::uint16_t{0},
                    .tags = std::move(member.tags)});
    });
  };
  auto asked = ask(std::string(service_tag_prefix) + options.service, "\\d+ *( .*)?");
  for (const std::string& key : options.service_tags) {
    if (asked) asked = ask(key, "(?i)" + options.service);
  }
  if (!asked) return std::unexpected(asked.error());
  return std::vector<ServedInstance>(found.begin(), found.end());
}

// Makes the file; what is wrong with it or its commands.
std::expected<void, std::string> make(const RenderFlags& options,
                                      const std::vector<ServedInstance>& instances,
                                      const Console& console) {
  if (instances.empty() && !options.allow_empty) {
    return std::unexpected("No instance of " + options.service + " is up, so " + options.file.path +
                           " stays as it is (see -allow-empty)");
  }
  const auto text = read_text_file(options.template_path);
  if (!text) return std::unexpected(text.error());
  const auto content = render_template(*text, options.service, instances);
  if (!content) return std::unexpected(options.template_path + ": " + content.error());
  const auto swapped = swap_file(options.file, *content);
  if (!swapped) return std::unexpected(swapped.error());
  if (*swapped == Swapped::yes) {
    console.out << options.file.path << " has " << instances.size() << " instances of "
                << options.service << "\n"
                << std::flush;
  }
  return {};
}

int follow(RpcClient& client, const RenderFlags& options, const SettlingTimes& times,
           const Console& console) {
  const InterruptDescriptor interrupt;
  client.interrupt_by(interrupt.descriptor());
  Debouncer settling(times);
  std::optional<std::vector<ServedInstance>> before;
  Instant retry = Instant::max();
  for (;;) {
    const Instant began = EventLoop::now();
    auto now = instances_of(client, options);
    if (!now && interrupt.came()) return 0;
    if (!now) return console.fail("Error retrieving members: " + now.error());
    const Instant seen = EventLoop::now();
    if (now != before) settling.changed(seen);
    before = std::move(*now);
    if (settling.rests(seen) || seen >= retry) {
      const auto made = make(options, *before, console);
      if (!made) console.errors() << made.error() << "\n" << std::flush;
      retry = made || before->empty() ? Instant::max() : EventLoop::now() + retry_interval;
    }
    // A large cluster is not asked all the time.
    const Duration pause = std::max(look_interval, 10 * (seen - began));
    if (interrupt.wait(std::chrono::ceil<std::chrono::milliseconds>(pause))) return 0;
  }
}

int run_render(std::span<const std::string> arguments, Console& console) {
  RenderFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, render_help(), console);
  if (!positional) return positional.error();
  if (options.service.empty() || options.template_path.empty() || options.file.path.empty()) {
    return refuse("It needs -service, -template and -out.", render_help(), console);
  }
  if (!can_name_service(options.service)) {
    return console.fail("A service has letters, digits, '-' and '_' in its name");
  }
  options.service = to_lower(options.service);  // as names of services are everywhere
  if (options.service_tags.empty()) options.service_tags = {"role"};
  const auto times = SettlingTimes::from(options.wait);
  if (!times) return console.fail("-wait: " + times.error());
  // A check or reload that does not read what it is given must not end us.
  sigset_t pipe;
  ::sigemptyset(&pipe);
  ::sigaddset(&pipe, SIGPIPE);
  ::pthread_sigmask(SIG_BLOCK, &pipe, nullptr);
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  if (!options.once) return follow(*client, options, *times, console);
  const auto instances = instances_of(*client, options);
  if (!instances) return console.fail("Error retrieving members: " + instances.error());
  const auto made = make(options, *instances, console);
  return made ? 0 : console.fail(made.error());
}

}  // namespace

Command render_command() {
  return {"render", "Keep a file made of a service's instances", render_help(), run_render};
}

}  // namespace starling::agent::cli
