// The options of an agent: for each a member of Config, and a row that says everything else.
//
// Flags, help, manual page, completion, configuration files, merging, bounds and the log of a
// reload come from the rows. A new option is a member and a row in this file;
// docs/reference/serf-compatibility.md has a line for each, and a test asks for it. Plain values;
// protocol/serf section 16.1.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "agent/base/durations.h"
#include "agent/base/flags.h"
#include "agent/members/info.h"
#include "wire/label.h"

namespace starling::agent {

struct Config {
  std::string node_name;
  Tags tags;
  std::string role;
  std::string tags_file;
  std::string detect, detect_others;  // see DetectTime
  std::string bind = "0.0.0.0";
  std::string advertise;
  std::string interface;
  std::string rpc_addr = "127.0.0.1:7373";
  std::string rpc_socket_mode = "0600";  // of a UNIX socket
  std::string rpc_auth;
  int rpc_clients_max = 128;
  int rpc_request_bytes_max = 1 << 20;
  // See RpcOptions; zero: never.
  Duration rpc_handshake_timeout = std::chrono::seconds(10);
  Duration rpc_request_timeout = std::chrono::seconds(10);
  Duration rpc_stall_timeout = std::chrono::minutes(1);
  std::string http_addr;  // empty: no HTTP
  std::string http_auth_file;
  std::vector<std::string> http_hosts;
  int http_clients_max = 128;
  std::string http_tls_cert, http_tls_key;  // both or none
  Duration propagation_interval{};          // see Propagation; zero: off
  std::string dns_addr;                     // empty: no name server
  std::string dns_domain = "starling";
  Duration dns_ttl = std::chrono::seconds(1);
  std::vector<std::string> services;      // see services.h
  std::vector<std::string> service_tags;  // none: role
  std::string shards = "1";               // see shard_count()
  bool pin_shards = false;                // see io::ShardGroup
  std::string wait = "block";
  std::string io = "auto";
  std::string dpdk_args;
  std::string encrypt_key;
  std::string keyring_file;
  std::string label;  // see LabelPolicy
  bool skip_inbound_label_check = false;
  bool disable_compression = false;
  bool disable_streams = false;
  bool enable_compression = false;  // read by nobody
  std::vector<std::string> start_join;
  std::vector<std::string> retry_join;
  Duration reconnect_interval = std::chrono::seconds(30);
  Duration reconnect_timeout = std::chrono::hours(24);
  Duration tombstone_timeout = std::chrono::hours(24);
  Duration retry_interval = std::chrono::seconds(30);
  int retry_max_attempts = 0;
  bool replay_on_join = false;
  bool disable_auto_rejoin = false;  // see Reunion
  std::string snapshot_path;
  bool rejoin_after_leave = false;
  std::string profile = "lan";
  int protocol = 5;
  Duration broadcast_timeout = std::chrono::seconds(5);  // more for many hosted members
  bool leave_on_terminate = false;
  bool skip_leave_on_interrupt = false;
  int query_size_limit = 1024;
  int query_response_size_limit = 1024;
  int user_event_size_limit = 512;
  bool disable_name_resolution = false;
  bool validate_node_names = false;
  int members_max = 16'384;
  bool disable_coordinates = false;
  int coordinates_max = 0;   // 0: by members_max, see CapacityOptions
  std::string host_members;  // see hosted_members.h
  int hosted_max = 0;        // the own member included; 0: by their number
  std::vector<std::string> event_handlers;
  Duration event_handler_timeout{};                    // zero: they may take for ever
  std::vector<std::string> event_gossip;               // see event_rules.h
  Duration order_gap_time = std::chrono::seconds(30);  // see order::HoldbackLimits
  std::string kv_file;                                 // see KvManager
  int kv_keys_max = 4096;
  int kv_bytes_max = 1 << 20;
  std::vector<std::string> order_verified;  // topics
  std::string sequencer;                    // see TotalOrder
  std::string journal;
  std::string sequencer_key;                   // secret
  std::vector<std::string> order_public_keys;  // of sequencers that sign
  std::string log_level = "INFO";
  bool enable_syslog = false;
  std::string syslog_facility = "LOCAL0";
  std::string statsite_addr;
  std::string statsd_addr;
  std::string discover;        // empty: off
  std::string mdns_interface;  // empty: `interface`, or the system's choice
  bool mdns_disable_ipv4 = false;
  bool mdns_disable_ipv6 = false;
};

// When a change takes effect that SIGHUP finds.
enum class TakesEffect : std::uint8_t { at_start, at_reload, never };

struct OptionTraits {
  // Bounds of a number; of a text `most` is the length. No `most`: no bounds. Where the least
  // number is 0, it leaves the choice to the agent.
  int least = 0, most = 0;
  bool choice = false;         // a text is one of the words of the hint
  bool zero_is_unset = false;  // Serf's numbers and durations: zero overrides nothing
  bool any_case = false;       // a text means the same in capitals
  bool secret = false;         // not to be shown
  bool objects = false;        // a list in a file may hold objects; they are kept as JSON
  TakesEffect takes_effect = TakesEffect::at_start;
};

// Its type is that of the member; option_types.h has what each can do.
struct Option {
  using Member =
      std::variant<bool Config::*, int Config::*, Duration Config::*, std::string Config::*,
                   std::vector<std::string> Config::*, Tags Config::*>;
  std::string_view key;  // in files; "mdns.interface" lies in the object "mdns"; empty: flag only
  Member member;
  FlagText flag;  // {flag, hint, help}; the flag is empty where only files have the option
  OptionTraits traits = {};
};

// In the order of the help. Of several faulty values Serf names the first in this order.
inline constexpr auto all_options = std::to_array<Option>({
    // The member.
    {"node_name",
     &Config::node_name,
     {"node", "name", "Name of this member; the host's name if not given."}},
    {"tags",
     &Config::tags,
     {"tag", "key=value", "A tag of this member; may be repeated."},
     {.takes_effect = TakesEffect::at_reload}},
    {"role", &Config::role, {"role", "name", "Old form of -tag role=name."}},
    {"tags_file",
     &Config::tags_file,
     {"tags-file", "path", "File that keeps tags over restarts; excludes -tag."}},
    {"detect",
     &Config::detect,
     {"detect", "1s",
      "How soon everybody is to know that this member has failed:\n"
      "20ms to 1m, as the tag 'detect'. Who is silent for less\n"
      "than half of that is not called failed. With ',trial'\n"
      "behind it failures are only counted and logged.\n"
      "'off' takes back what a file has said."},
     {.takes_effect = TakesEffect::at_reload}},
    {"detect_others",
     &Config::detect_others,
     {"detect-others", "1s",
      "The same for members without that tag, as far as this\n"
      "agent watches them: for a few of them among Serf's."}},

    // The network.
    {"bind",
     &Config::bind,
     {"bind", "0.0.0.0:7946",
      "Where to listen for other members: host, host:port,\n"
      "[v6] or [v6]:port."}},
    {"advertise",
     &Config::advertise,
     {"advertise", "host:port", "What other members are told, if not the bind address."}},
    {"interface",
     &Config::interface,
     {"iface", "name",
      "Network interface to bind to, instead of -bind or to\n"
      "check it."}},
    {"rpc_addr",
     &Config::rpc_addr,
     {"rpc-addr", "127.0.0.1:7373",
      "Where to listen for commands: host:port, or the path of a\n"
      "UNIX socket, /run/starling.sock or unix:starling.sock."}},
    {"rpc_socket_mode",
     &Config::rpc_socket_mode,
     {"rpc-socket-mode", "0600", "Who may connect to a UNIX socket, as chmod writes it."}},
    {"rpc_auth",
     &Config::rpc_auth,
     {"", "token", "What RPC clients have to show before they are obeyed."},
     {.secret = true}},
    // A descriptor each, of the 1024 that a process usually has.
    {"rpc_clients_max",
     &Config::rpc_clients_max,
     {"", "", "RPC clients at a time, 1 to 900; more are closed at once."},
     {.least = 1, .most = 900}},
    // Events and queries of every permitted size must fit; a request is held in memory whole.
    {"rpc_request_bytes_max",
     &Config::rpc_request_bytes_max,
     {"", "",
      "Bytes of one header or body of an RPC request, 16 KiB to\n"
      "64 MiB."},
     {.least = 16 << 10, .most = 64 << 20}},
    {"rpc_handshake_timeout",
     &Config::rpc_handshake_timeout,
     {"", "",
      "How long an RPC client may take to shake hands and show the\n"
      "token; 0s is for ever."}},
    {"rpc_request_timeout",
     &Config::rpc_request_timeout,
     {"", "",
      "How long an RPC request may take from its first byte to its\n"
      "last; 0s is for ever."}},
    {"rpc_stall_timeout",
     &Config::rpc_stall_timeout,
     {"", "",
      "How long an RPC client may leave answers unread; 0s is for\n"
      "ever."}},
    // None by default: whoever takes Serf's place opens no port that Serf did not have.
    {"http_addr",
     &Config::http_addr,
     {"http-addr", "127.0.0.1:7380",
      "Where to listen for HTTP: a web page, health, metrics, members.\n"
      "Default: nowhere."}},
    {"http_auth_file",
     &Config::http_auth_file,
     {"", "path",
      "File with the token that HTTP clients have to show to change\n"
      "something, and from other machines to read; SIGHUP reads it\n"
      "again."}},
    {"http_hosts",
     &Config::http_hosts,
     {"", "name", "Further names by which browsers may ask a loopback address."}},
    {"http_clients_max",
     &Config::http_clients_max,
     {"", "", "HTTP clients at a time, 1 to 900; 32 of one source."},
     {.least = 1, .most = 900}},
    {"http_tls_cert",
     &Config::http_tls_cert,
     {"", "path", "File with the certificate for HTTPS, in PEM; without it HTTP is plain."}},
    {"http_tls_key", &Config::http_tls_key, {"", "path", "File with the key of http_tls_cert."}},
    // A query each time: for a few observers, not for everybody.
    {"propagation_interval",
     &Config::propagation_interval,
     {"propagation-interval", "0s",
      "How often to measure how soon others hear news, by a query\n"
      "to some of them; 0 is never. For a few observers."}},
    {"dns_addr",
     &Config::dns_addr,
     {"dns-addr", "127.0.0.1:8600",
      "Where to answer DNS questions about services and members,\n"
      "as web.service.starling. Default: nowhere."}},
    {"dns_domain", &Config::dns_domain, {"", "starling", "Domain of those names."}},
    {"dns_ttl", &Config::dns_ttl, {"", "1s", "How long such an answer may be remembered."}},
    {"services",
     &Config::services,
     {"service", "name:port",
      "Tell all members that this machine offers a service; may\n"
      "be repeated. In a file it can have a check."},
     {.objects = true, .takes_effect = TakesEffect::at_reload}},
    {"service_tags",
     &Config::service_tags,
     {"", "role", "Tags whose values are names of services, too."}},
    {"shards",
     &Config::shards,
     {"shards", "N|auto",
      "Threads that share the members among them; auto: one for\n"
      "each physical core that it may use. Default 1."}},
    // Not by default: agents that share a machine would all bind theirs to the same cores.
    {"pin_shards",
     &Config::pin_shards,
     {"pin-shards", "",
      "Bind each shard to a physical core of its own, from the\n"
      "first one on. Not for several agents on one machine."}},
    {"wait",
     &Config::wait,
     {"wait", "block|adaptive|busy",
      "What an idle shard does: sleep at once, look for 50 us\n"
      "first, or never sleep. Default block."},
     {.choice = true}},
    {"io",
     &Config::io,
     {"io", "auto|uring|sockets|dpdk",
      "How packets go out. Default auto: io_uring, or sockets\n"
      "where the system forbids it."},
     {.choice = true}},
    {"dpdk_args",
     &Config::dpdk_args,
     {"dpdk-args", "arguments",
      "What DPDK is started with, for -io=dpdk:\n"
      "\"--vdev=net_af_packet0,iface=eth0\"."}},
    {"encrypt_key",
     &Config::encrypt_key,
     {"encrypt", "key", "Encrypt with this base64 key of 16, 24 or 32 bytes."},
     {.secret = true}},
    {"keyring_file",
     &Config::keyring_file,
     {"keyring-file", "path", "File with a JSON array of keys, the first one primary."}},
    {"label",
     &Config::label,
     {"label", "text",
      "Name of the cluster, in every packet: members with another\n"
      "label, or none, and we do not hear each other. Serf's\n"
      "agents have none."},
     {.most = label_bytes_max}},
    {"skip_inbound_label_check",
     &Config::skip_inbound_label_check,
     {"", "",
      "Something in front of the agent checks labels and takes\n"
      "them away."}},
    {"", &Config::disable_compression, {"disable-compression", "", "Send messages as they are."}},
    {"disable_streams",
     &Config::disable_streams,
     {"disable-streams", "",
      "No TCP to other members: join through a starling, by\n"
      "datagrams alone. For machines whose packets never reach\n"
      "the kernel's TCP."}},
    {"enable_compression",
     &Config::enable_compression,
     {"", "", "Has no effect, as in Serf: -disable-compression decides."},
     {.takes_effect = TakesEffect::never}},

    // The cluster.
    {"start_join",
     &Config::start_join,
     {"join", "address",
      "Join through this member at start, or through those of\n"
      "a DNS service, as _serf._tcp.example.com; may be\n"
      "repeated. The agent ends when none can be reached."}},
    {"retry_join",
     &Config::retry_join,
     {"retry-join", "address",
      "The same, but tried again until it works. Names are\n"
      "looked up in each try."}},
    {"reconnect_interval",
     &Config::reconnect_interval,
     {"", "", "Time between attempts to reach a failed member again."},
     {.zero_is_unset = true}},
    {"reconnect_timeout",
     &Config::reconnect_timeout,
     {"", "", "How long a failed member is tried and remembered."},
     {.zero_is_unset = true}},
    {"tombstone_timeout",
     &Config::tombstone_timeout,
     {"", "", "How long a member that has left is remembered."},
     {.zero_is_unset = true}},
    {"retry_interval",
     &Config::retry_interval,
     {"retry-interval", "30s", "Time between attempts of -retry-join."},
     {.zero_is_unset = true}},
    {"retry_max_attempts",
     &Config::retry_max_attempts,
     {"retry-max", "0", "How often to try again; 0 is for ever."},
     {.zero_is_unset = true}},
    {"replay_on_join",
     &Config::replay_on_join,
     {"replay", "", "Deliver user events from before the join too."}},
    {"disable_auto_rejoin",
     &Config::disable_auto_rejoin,
     {"", "", "Do not look for the others once all are lost."}},
    {"snapshot_path",
     &Config::snapshot_path,
     {"snapshot", "path",
      "File that keeps clocks and members over restarts, so that\n"
      "the agent joins its cluster again by itself."}},
    {"rejoin_after_leave",
     &Config::rejoin_after_leave,
     {"rejoin", "", "Join again from the snapshot even after a leave."}},
    // Serf's words for another one are in config.cc.
    {"profile", &Config::profile, {"profile", "lan|wan|local", "Timing for this kind of network."}},
    {"protocol",
     &Config::protocol,
     {"protocol", "5", "Serf protocol version to speak: 2 to 5."},
     {.zero_is_unset = true}},
    {"broadcast_timeout",
     &Config::broadcast_timeout,
     {"broadcast-timeout", "5s",
      "How long a leave waits for its broadcast; an agent that\n"
      "hosts many members waits 40 ms for each, if need be."},
     {.zero_is_unset = true}},
    {"leave_on_terminate",
     &Config::leave_on_terminate,
     {"", "", "Leave the cluster on SIGTERM, too."},
     {.takes_effect = TakesEffect::at_reload}},
    {"skip_leave_on_interrupt",
     &Config::skip_leave_on_interrupt,
     {"", "", "End on SIGINT without leaving the cluster."},
     {.takes_effect = TakesEffect::at_reload}},
    {"query_size_limit",
     &Config::query_size_limit,
     {"", "", "Bytes of a query."},
     {.zero_is_unset = true}},
    {"query_response_size_limit",
     &Config::query_response_size_limit,
     {"", "", "Bytes of an answer to one."},
     {.zero_is_unset = true}},
    {"user_event_size_limit",
     &Config::user_event_size_limit,
     {"", "", "Bytes of a user event, at most 9216."},
     {.zero_is_unset = true}},
    {"disable_name_resolution",
     &Config::disable_name_resolution,
     {"", "", "Do not vote on who keeps a name that two members have."}},
    {"validate_node_names",
     &Config::validate_node_names,
     {"", "",
      "Refuse own names with other characters than letters,\n"
      "digits, dashes and dots."}},
    {"members_max",
     &Config::members_max,
     {"members-max", "16384",
      "How many members there is room for; a full agent\n"
      "refuses newcomers and says so."},
     {.least = 1, .most = 1 << 24}},
    {"disable_coordinates",
     &Config::disable_coordinates,
     {"", "", "Keep no network coordinates; rtt has no answer then."}},
    {"coordinates_max",
     &Config::coordinates_max,
     {"", "", "Network coordinates kept; 0: by the room for members."},
     {.most = 1 << 24}},
    {"host_members",
     &Config::host_members,
     {"host-members", "FILE|PREFIX:COUNT",
      "Host further members, which all look like agents of\n"
      "their own: those of a JSON file, an array of\n"
      "{\"name\": ..., \"tags\": {...}, \"advertise\": \"ip[:port]\",\n"
      "\"pid_file\": \"/run/web.pid\"}, alive while its process runs;\n"
      "or COUNT of them with the names PREFIX-0001 and so on.\n"
      "Read at start only; later: starling host, unhost."}},
    {"hosted_max",
     &Config::hosted_max,
     {"hosted-max", "64",
      "How many members can be hosted, the agent's own among\n"
      "them. Default: twice as many as at start, at least 64."},
     {.most = 1 << 20}},

    // What it does and tells.
    {"event_handlers",
     &Config::event_handlers,
     {"event-handler", "[filters=]command",
      "Run a shell command on events; may be repeated. Filters\n"
      "is a comma list of member-join, member-leave,\n"
      "member-failed, member-update, member-reap, user,\n"
      "user:NAME, query, query:NAME, ordered:TOPIC, early:TOPIC\n"
      "and *. With member-failed+30s it runs 30 s\n"
      "later, for those who are still failed; so do the others\n"
      "that begin with member-."},
     {.takes_effect = TakesEffect::at_reload}},
    {"event_handler_timeout",
     &Config::event_handler_timeout,
     {"event-handler-timeout", "0s",
      "How long such a command may run before it is ended;\n"
      "0 is for ever."}},
    {"event_gossip",
     &Config::event_gossip,
     {"event-gossip", "event=rule",
      "When members stop passing on events sent here; may be\n"
      "repeated. The event is a name, or its beginning and *;\n"
      "the rule as in 'starling event -help'."},
     {.takes_effect = TakesEffect::at_reload}},
    {"order_gap_time",
     &Config::order_gap_time,
     {"order-gap-time", "30s",
      "How long ordered events wait for an earlier one that\n"
      "nobody seems to have any more."}},
    {"kv_file",
     &Config::kv_file,
     {"kv-file", "path",
      "File that keeps the shared map of keys and values over a\n"
      "restart of the whole cluster."}},
    {"kv_keys_max",
     &Config::kv_keys_max,
     {"", "",
      "Keys that the shared map may have for this agent to add one,\n"
      "at most 65536."},
     {.least = 1, .most = 65'536}},
    // A list of twice as much is one answer to an RPC client.
    {"kv_bytes_max",
     &Config::kv_bytes_max,
     {"", "", "The same for its keys, values and writers: 4 KiB to 4 MiB."},
     {.least = 4 << 10, .most = 4 << 20}},
    {"order_verified",
     &Config::order_verified,
     {"order-verified", "topic",
      "Deliver only events of this topic that a sequencer has\n"
      "ordered; may be repeated."}},
    {"sequencer",
     &Config::sequencer,
     {"sequencer", "topics",
      "Order the events of these topics for everybody: a comma\n"
      "list of how they begin, or all."}},
    {"journal",
     &Config::journal,
     {"journal", "place",
      "Where a sequencer keeps what it has ordered: a directory, or\n"
      "etcd:http://HOST:PORT,... for several sequencers."}},
    {"sequencer_key",
     &Config::sequencer_key,
     {"sequencer-key", "key",
      "Sign what this sequencer orders; the secret half that\n"
      "'starling keygen -sign' makes."},
     {.secret = true}},
    {"order_public_keys",
     &Config::order_public_keys,
     {"order-public-key", "key",
      "Take events in total order only with the signature of this\n"
      "key; may be repeated."}},
    {"log_level",
     &Config::log_level,
     {"log-level", "info", "Least level to log: trace, debug, info, warn, err."},
     {.any_case = true, .takes_effect = TakesEffect::at_reload}},
    {"enable_syslog",
     &Config::enable_syslog,
     {"syslog", "", "Send the log to the system's log, too."}},
    {"syslog_facility",
     &Config::syslog_facility,
     {"", "", "Facility of the system's log, for -syslog."},
     {.any_case = true}},
    {"statsite_addr",
     &Config::statsite_addr,
     {"", "host:port", "Send metrics to this statsite server, by TCP."}},
    {"statsd_addr",
     &Config::statsd_addr,
     {"", "host:port", "Send metrics to this statsd server, by UDP."}},
    {"discover",
     &Config::discover,
     {"discover", "name",
      "Find and join members that have the same name here, by\n"
      "multicast DNS."}},
    {"mdns.interface",
     &Config::mdns_interface,
     {"mdns-iface", "name", "Interface for -discover; that of -iface if not given."}},
    {"mdns.disable_ipv4",
     &Config::mdns_disable_ipv4,
     {"mdns-disable-ipv4", "", "Ask by IPv6 only."}},
    {"mdns.disable_ipv6",
     &Config::mdns_disable_ipv6,
     {"mdns-disable-ipv6", "", "Ask by IPv4 only."}},
});

}  // namespace starling::agent
