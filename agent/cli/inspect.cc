// `starling inspect`: shows a memberlist cluster without joining it. See docs/guides/inspect.md.
#include <cstdlib>
#include <ctime>
#include <memory>

#include <fmt/format.h>

#include "agent/api/http/server.h"
#include "agent/base/humanize.h"
#include "agent/cli/columns.h"
#include "agent/cli/command.h"
#include "agent/cli/interrupt.h"
#include "agent/config/config.h"
#include "agent/inspect/inspector.h"
#include "agent/inspect/output.h"
#include "agent/inspect/site.h"
#include "io/storage/state_files.h"
#include "io/storage/text_file.h"
#include "node/member/base/go_text.h"
#include "wire/base/check.h"

namespace starling::agent::cli {
namespace {

struct InspectFlags {
  FlagSet flags() {
    FlagSet set;
    set.text({"encrypt", "key",
              "Gossip encryption key in base64. Defaults to\n"
              "STARLING_ENCRYPT_KEY, which other users cannot read."},
             key);
    set.text({"keyring-file", "path",
              "File with one base64 key, or a keyring file of Serf,\n"
              "Consul or Nomad. It is read again after each round."},
             keyring_file);
    set.text({"label", "text", "The cluster's memberlist label. Default: none."}, client.label);
    set.integer({"views", "3",
                 "Number of member tables to compare, 1 to 100. Further\n"
                 "members are chosen if there are fewer addresses."},
                views);
    set.boolean({"no-ping", "", "Do not check the members' UDP and TCP reachability."}, no_ping);
    set.integer({"rate", "50", "Maximum requests per second, 1 to 1000."}, client.rate);
    set.duration({"timeout", "5s", "Timeout of each request."}, client.timeout);
    set.boolean({"follow", "", "Keep running, and print each change."}, follow);
    set.text({"http-addr", "127.0.0.1:7380",
              "Keep running, and serve the web page and Prometheus\n"
              "metrics on this address. Default: none."},
             http_address);
    set.text({"http-auth-file", "path",
              "File with the token that HTTP clients must send if\n"
              "-http-addr is not a loopback address."},
             http_auth_file);
    set.duration({"interval", "5s", "Pause between rounds with -follow or -http-addr, 1s to 1h."},
                 interval);
    format.define(set);
    return set;
  }

  std::optional<std::string> validate() const {
    using namespace std::chrono_literals;
    if (addresses.empty()) return "At least one address must be given.";
    if (!key.empty() && !keyring_file.empty()) return "Set only one of -encrypt and -keyring-file.";
    if (client.label.size() > label_bytes_max) return "-label must have at most 255 bytes.";
    if (views < 1 || views > 100) return "-views must be from 1 to 100.";
    if (client.rate < 1 || client.rate > 1000) return "-rate must be from 1 to 1000.";
    if (client.timeout < 1ms || client.timeout > 1h) return "-timeout must be from 1ms to 1h.";
    if (interval < 1s || interval > 1h) return "-interval must be from 1s to 1h.";
    return format.validate();
  }

  bool continuous() const { return follow || !http_address.empty(); }

  std::vector<std::string> addresses;
  std::string key, keyring_file, http_address, http_auth_file;
  inspect::Client::Options client;
  int views = 3;
  bool no_ping = false, follow = false;
  Duration interval = std::chrono::seconds(5);
  FormatFlag format;
};

Help inspect_help() {
  InspectFlags options;
  return help_text(
      "inspect [options] address ...",
      "  Shows the members of a memberlist cluster without joining it. Compares the\n"
      "  tables of several members, and pings each live member by UDP and TCP. Needs\n"
      "  no agent. An address is a member's host and gossip port: usually 8301 for\n"
      "  Consul, 4648 for Nomad, 9094 for Alertmanager, or the default of 7946.\n"
      "\n"
      "  Exits with 1 if no table could be read, and with 2 if it reports a problem.\n",
      options.flags());
}

std::expected<Keyring, std::string> inspect_keyring(const InspectFlags& options) {
  std::string text = options.key, source = "-encrypt";
  if (!options.keyring_file.empty()) {
    source = options.keyring_file;
    const auto content = io::read_text_file(source);
    if (!content) return std::unexpected("Failed to read keyring file: " + content.error());
    text = trim_space(*content);
    if (text.starts_with('[')) return node::decode_keyring(text, source);
  } else if (text.empty()) {
    source = "STARLING_ENCRYPT_KEY";
    if (const char* const value = std::getenv(source.c_str())) text = value;
    if (text.empty()) return Keyring();
  }
  const auto key = decode_key(text);
  if (!key) return std::unexpected(fmt::format("Invalid key in {}: {}", source, key.error()));
  Keyring keyring;
  const bool added = keyring.add(*key).has_value();
  CHECK(added);
  return keyring;
}

Cell inspected_ping_cell(const inspect::PingResult& ping) {
  if (!ping) return {"unreachable", Color::red};
  return {fmt::format("{:.2f} ms", std::chrono::duration<double, std::milli>(*ping).count())};
}

Row inspected_row(const inspect::Report& report, const std::string& name,
                  const inspect::Record& record) {
  const Cell unknown{"-"};
  const std::string state = inspect::state_name(record.state);
  const std::string metadata = inspect::metadata_text(record.meta);
  const auto& versions = record.versions;
  const inspect::Reachability* const reached = report.pings_of(record);
  return {{name},
          {inspect::address_of(record)},
          {state, record.state == MemberState::suspect ? Color::yellow : color_of_status(state)},
          versions
              ? Cell{fmt::format("{}/{}", versions->protocol_current, versions->delegate_current)}
              : unknown,
          reached ? inspected_ping_cell(reached->udp) : unknown,
          reached ? inspected_ping_cell(reached->tcp) : unknown,
          metadata.empty() ? unknown : Cell{metadata}};
}

void print_inspection(const inspect::Report& report, const Console& console) {
  if (console.json) {
    console.out << printable_json(inspect::report_json(report)) << "\n" << std::flush;
    return;
  }
  Columns columns;
  columns.add({{"NAME"}, {"ADDRESS"}, {"STATUS"}, {"VERSIONS"}, {"UDP"}, {"TCP"}, {"METADATA"}});
  for (const auto& [name, record] : report.members)
    columns.add(inspected_row(report, name, record));
  columns.print(console.out, console.colored);
  console.out << fmt::format("\n\nMembers: {} alive, {} suspect, {} failed, {} left\nViews:",
                             report.count(MemberState::alive), report.count(MemberState::suspect),
                             report.count(MemberState::dead), report.count(MemberState::left));
  for (const inspect::View& view : report.views) {
    if (view.error.empty()) console.out << " " << view.address;
  }
  const std::vector<inspect::Problem> problems = report.problems();
  console.out << (problems.empty() ? "\nProblems: none\n" : "\nProblems:\n");
  for (const auto& [kind, subject, detail] : problems)
    console.out << printable(fmt::format("  {}: {}: {}", subject, kind, detail)) << "\n";
}

void print_inspected_change(const inspect::Change& change, const Console& console) {
  const std::time_t now = std::time(nullptr);
  std::tm utc{};
  char time[32];
  std::strftime(time, sizeof time, "%FT%TZ", ::gmtime_r(&now, &utc));
  const auto& [event, subject, detail] = change;
  if (console.json) {
    return print_json(
        console.out,
        {{"time", std::string(time)}, {"event", event}, {"subject", subject}, {"detail", detail}});
  }
  console.out << time << printable(fmt::format(" {:7} {}: {}", event, subject, detail)) << "\n";
}

// One run of the command.
class Inspection {
 public:
  Inspection(const InspectFlags& options, const Console& console)
      : options_(options),
        console_(console),
        log_(LogLevel::warn, [this](std::string_view line) { console_.err << line << "\n"; }),
        site_(loop_, log_, options.addresses.front()),
        inspector_(
            loop_,
            {.addresses = options.addresses,
             .views = static_cast<std::size_t>(options.views),
             .ping = !options.no_ping,
             .interval = options.continuous() ? std::optional(options.interval) : std::nullopt},
            options.client, [this](const inspect::Report& report, std::size_t pending) {
              on_report(report, pending);
            }) {}

  // Returns the exit status.
  int run() {
    log_.open_gate();
    if (const auto error = listen()) return console_.fail("Error starting HTTP server: " + *error);
    const InterruptDescriptor interrupt;
    loop_.watch(interrupt.descriptor(), POLLIN,
                [this](short) { stop(options_.continuous() ? 0 : 1); });
    loop_.run();
    return status_;
  }

 private:
  std::optional<std::string> listen() {
    if (options_.http_address.empty()) return std::nullopt;
    Config config;
    config.http_auth_file = options_.http_auth_file;
    const auto tokens = read_http_tokens(config);
    if (!tokens) return tokens.error();
    const HttpAccess access({.tokens = *tokens, .read_only = true, .hosts = {}});
    auto server =
        HttpServer::listen(options_.http_address, loop_, log_, site_.routes(), access, {});
    if (!server) return server.error();
    server_ = std::move(*server);
    if (!is_loopback(server_->bound().address) && options_.http_auth_file.empty())
      return "-http-addr is not a loopback address: set -http-auth-file";
    console_.err << fmt::format("Web page: http://{}/\n", format_endpoint(server_->bound()));
    return std::nullopt;
  }

  void on_report(const inspect::Report& report, std::size_t pings_pending) {
    if (!printed_ && report.views_read() == 0) return fail(report);
    const auto ping_time = std::chrono::seconds(2 * pings_pending) / options_.client.rate;
    const bool slow = ping_time > std::chrono::seconds(5);
    if (server_) site_.update(report);
    if (options_.continuous()) reload_keys();
    // Changes must not wait for the pings of a large cluster.
    if (printed_ || pings_pending == 0 || (slow && options_.continuous())) return print(report);
    if (!slow) return;
    console_.err << fmt::format("Pinging {} addresses takes about {}. See -rate and -no-ping.\n",
                                pings_pending, time_text(ping_time));
  }

  void print(const inspect::Report& report) {
    if (!printed_) print_inspection(report, console_);
    if (options_.follow) {
      for (const inspect::Change& change : changes_.update(report)) {
        if (printed_) print_inspected_change(change, console_);
      }
    }
    printed_ = true;
    if (!console_.out.flush()) return stop(1);
    if (!options_.continuous()) stop(report.problems().empty() ? 0 : 2);
  }

  // The file may be incomplete while its owner rewrites it. The previous keys then remain in use.
  void reload_keys() {
    if (io::is_special_file(options_.keyring_file)) return;  // a pipe can be read only once
    if (const auto keyring = inspect_keyring(options_)) inspector_.rekey(*keyring);
  }

  void fail(const inspect::Report& report) {
    for (const inspect::View& view : report.views)
      console_.fail(printable(fmt::format("Error inspecting {}: {}", view.address, view.error)));
    if (!console_.json && !options_.addresses.front().contains(':'))
      console_.err
          << "No port was given. Consul gossips on 8301, Nomad on 4648 and Alertmanager on 9094.\n";
    stop(1);
  }

  void stop(int status) {
    status_ = status;
    loop_.stop();
  }

  const InspectFlags& options_;
  const Console& console_;
  EventLoop loop_;
  Log log_;
  inspect::Site site_;
  std::unique_ptr<HttpServer> server_;
  inspect::Inspector inspector_;
  inspect::ChangeTracker changes_;
  bool printed_ = false;
  int status_ = 0;
};

int run_inspect(std::span<const std::string> arguments, Console& console) {
  InspectFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, inspect_help(), console);
  if (!positional) return positional.error();
  options.addresses = *positional;
  if (const auto error = options.validate()) return refuse(*error, inspect_help(), console);
  const auto keyring = inspect_keyring(options);
  if (!keyring) return console.fail(keyring.error());
  options.client.keyring = *keyring;
  return std::make_unique<Inspection>(options, console)->run();
}

}  // namespace

Command inspect_command() {
  return {"inspect", "Show a memberlist cluster without joining it", inspect_help(), run_inspect};
}

}  // namespace starling::agent::cli
