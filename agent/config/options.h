// The agent's options. Each has a member in Config and a row in all_options. Those that the
// library shares are declared in node/options.h, and get their flag and help here.
//
// Flags, help, man page, completion, file parsing, merging, bounds and the reload log are all
// generated from the rows. To add an option, add a member and a row here. Plain values;
// protocol/serf section 16.1.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "agent/base/flags.h"
#include "node/member/base/durations.h"
#include "node/member/mirror/info.h"
#include "node/options.h"

namespace starling::agent {

struct Config : node::Options {
  bool dev = false, bootstrap = false;  // see setup.h
  std::string join_token, join_token_file;
  std::string role;
  std::string tags_file;
  std::string view = "cell";
  std::string interface;
  std::string rpc_addr = "127.0.0.1:7373";
  std::string rpc_socket_mode = "0600";  // for a UNIX socket
  std::string rpc_auth;
  std::string rpc_auth_file, rpc_read_auth_file;
  bool read_only = false;
  int event_gossip_rate = 250;      // events per second
  int consumer_memory = 256 << 20;  // bytes
  int rpc_clients_max = 128;
  int rpc_request_bytes_max = 1 << 20;
  // See RpcOptions. Zero disables a timeout.
  Duration rpc_handshake_timeout = std::chrono::seconds(10);
  Duration rpc_request_timeout = std::chrono::seconds(10);
  Duration rpc_stall_timeout = std::chrono::minutes(1);
  std::string http_addr;  // empty: no HTTP
  std::string http_auth_file, http_read_auth_file;
  std::vector<std::string> http_hosts;
  int http_clients_max = 128;
  std::string http_tls_cert, http_tls_key;  // both or neither
  std::string dns_addr;                     // empty: no DNS server
  std::string dns_domain = "starling";
  Duration dns_ttl = std::chrono::seconds(1);
  std::vector<std::string> services, checks;  // see services.h
  std::vector<std::string> service_tags;      // empty: "role"
  std::string shards = "1";                   // see shard_count()
  bool pin_shards = false;                    // see io::ShardGroup
  std::string wait = "auto";
  std::string io = "auto";
  std::string dpdk_args;
  std::string dpdk_device;
  int dpdk_vlan = 0;
  std::string encrypt_key;
  std::string keyring_file;
  std::string policy_file;
  bool enable_compression = false;  // unused, as in Serf
  int retry_max_attempts = 0;
  std::string snapshot_path;
  bool leave_on_terminate = false;
  bool skip_leave_on_interrupt = false;
  bool validate_node_names = false;
  std::string host_members;  // see hosted_members.h
  int hosted_max = 0;        // includes the local member; 0: derived from host_members
  std::vector<std::string> event_handlers;
  Duration event_handler_timeout{};       // zero: no timeout
  std::vector<std::string> event_gossip;  // see event_rules.h
  bool disable_bench = false;
  std::string kv_file;               // see KvManager
  std::string sequencer;             // see order::OrderOptions
  std::string journal;               // see journal_options.h
  int journal_retention = 64 << 20;  // bytes
  std::string journal_cluster_id;    // empty: derived from `label`
  std::string etcd_prefix = "/starling";
  std::string etcd_ca_file, etcd_cert_file, etcd_key_file;
  std::string etcd_user, etcd_password_file;
  std::string etcd_password;   // secret
  Duration etcd_compaction{};  // zero: off
  std::string sequencer_key;   // secret
  std::string log_level = "INFO";
  bool log_json = false;
  bool enable_syslog = false;
  std::string syslog_facility = "LOCAL0";
  std::string statsite_addr;
  std::string statsd_addr;
  std::string discover;        // empty: off
  std::string mdns_interface;  // empty: `interface`, or the system's choice
  bool mdns_disable_ipv4 = false;
  bool mdns_disable_ipv6 = false;
};

// When a changed option takes effect. SIGHUP triggers a reload.
enum class TakesEffect : std::uint8_t { at_start, at_reload, never };

struct OptionTraits {
  int min = 0, max = 0;  // see node::Bounds, also for zero_is_unset
  bool choice = false;   // the value must be one of the words in the flag's hint ("a|b|c")
  bool zero_is_unset = false;
  bool any_case = false;  // the value is case-insensitive
  bool secret = false;    // the value is hidden in the log
  bool objects = false;   // a list in a file may contain objects, which are stored as JSON text
  TakesEffect takes_effect = TakesEffect::at_start;

  node::Bounds bounds() const { return {min, max, zero_is_unset}; }
};

// One option. Its type is the type of its Config member; see option_types.h.
struct Option {
  using Member = std::variant<bool Config::*, int Config::*, Duration Config::*,
                              std::string Config::*, std::vector<std::string> Config::*,
                              Tags Config::*, std::optional<bool> Config::*>;
  // The key in configuration files; empty for an option that only a flag can set. "mdns.interface"
  // means the key "interface" in the object "mdns".
  std::string_view key;
  Member member;
  FlagText flag;  // {flag, hint, help}; the flag is empty for an option that only files can set
  OptionTraits traits = {};
  enum class Use : std::uint8_t { ordinary, common, tuning };
  Use use = Use::ordinary;
  std::string_view heading = {};  // of the group that this row begins

  // The brief help lists the option.
  consteval Option common() const { return {key, member, flag, traits, Use::common, heading}; }
  // The option is unstable: a minor release may change or remove it.
  consteval Option tuning() const { return {key, member, flag, traits, Use::tuning, heading}; }
  consteval Option begins(std::string_view group) const {
    return {key, member, flag, traits, use, group};
  }
};

// Returns the row of an option of node::option_table, which has its type and bounds.
consteval Option shared(std::string_view key, FlagText flag,
                        TakesEffect takes_effect = TakesEffect::at_start) {
  const node::Option& row = *std::ranges::find(node::option_table, key, &node::Option::key);
  const auto in_config = []<class Value>(Value node::Options::*member) {
    return Option::Member(static_cast<Value Config::*>(member));
  };
  return {key,
          std::visit(in_config, row.member),
          flag,
          {.min = row.bounds.min,
           .max = row.bounds.max,
           .zero_is_unset = row.bounds.zero_is_unset,
           .takes_effect = takes_effect}};
}

// All options, in the order of the help text. If several values are invalid, the first in this
// order is reported, as in Serf.
inline constexpr auto all_options = std::to_array<Option>({
    Option{"dev",
           &Config::dev,
           {"dev", "",
            "Run on loopback, with the web page on port 7380 and DNS on\n"
            "port 8600. Nothing is saved or encrypted, and the variable\n"
            "STARLING_JOIN_TOKEN is ignored."}}
        .common()
        .begins("This member"),
    Option{"bootstrap",
           &Config::bootstrap,
           {"bootstrap", "",
            "Create an encrypted cluster, unless this host has a key or\n"
            "a join token. Both this flag and a token enable -rejoin,\n"
            "the page and DNS on loopback, and a -data-dir with RPC:\n"
            "/var/lib/starling for root, else ~/.local/state/starling."}}
        .common(),
    Option{"join_token_file",
           &Config::join_token_file,
           {"join-token-file", "path",
            "File with the output of 'starling token'. Default: the\n"
            "variable STARLING_JOIN_TOKEN, or the token that the agent\n"
            "has saved in its data directory."}}
        .common(),
    {"join_token",
     &Config::join_token,
     {"", "token", "The output of 'starling token'."},
     {.secret = true}},
    shared("node_name", {"node", "name",
                         "Name of this member, unique in the cluster. Default: the\n"
                         "hostname."})
        .common(),
    shared("tags", {"tag", "key=value", "Tag of this member. May be repeated."},
           TakesEffect::at_reload)
        .common(),
    {"role", &Config::role, {"role", "name", "Deprecated form of -tag role=name."}},
    {"tags_file",
     &Config::tags_file,
     {"tags-file", "path",
      "File that persists tags across restarts. Cannot be\n"
      "combined with -tag."}},
    shared("zone",
           {"zone", "name",
            "Network zone of this member, such as a data center. Sets\n"
            "the tag 'zone'. An event crosses to each zone once."},
           TakesEffect::at_reload)
        .common(),
    shared("detect",
           {"detect", "1s",
            "Target time for the cluster to detect this member's\n"
            "failure, 20ms to 1m. Sets the tag 'detect'. Pauses shorter\n"
            "than half this time are tolerated. Append ',dry-run' to\n"
            "only log and count detections. 'off' leaves only SWIM.\n"
            "Default: 10s without a tag, which also detects a crash in\n"
            "milliseconds; 50s with -profile wan; 1s with an etcd journal."},
           TakesEffect::at_reload)
        .common(),
    shared("detect_others", {"detect-others", "1s",
                             "Detection time for members that this agent observes and\n"
                             "that have no 'detect' tag, with the syntax of -detect.\n"
                             "Intended for a few starling agents in a Serf cluster.\n"
                             "Warning: it applies to members that did not ask for it,\n"
                             "and a pause of such a member can mark it as failed. Run\n"
                             "with ',dry-run' first and check the log. Default: off."}),
    shared("detect_exempt", {"detect-exempt", "key=value",
                             "Exempt members with this tag from this agent's fast failure\n"
                             "detection, even if they have a 'detect' tag. role=consul\n"
                             "exempts Consul servers. Set it on every starling agent. May\n"
                             "be repeated; one matching tag is enough."}),

    shared("cell", {"cell", "name|auto",
                    "Cell of this member. 'auto' takes a cell of -zone that has\n"
                    "capacity. -join then accepts an agent of any cell.\n"
                    "Default: none; the cluster is flat."})
        .begins("Cells"),
    shared("cell_serf", {"cell-serf", "",
                         "Let Serf agents, and starling agents without -cell, be\n"
                         "members of the named cell. The cell may span zones."}),
    shared("cell_size", {"cell-size", "1024",
                         "Live members at which a cell is full, 4 to 16384. '-cell\n"
                         "auto' skips a full cell. Default: 1024."}),
    shared("backbone_port", {"backbone-port", "8946",
                             "TCP and UDP port for gossip between cells. Any agent may\n"
                             "come to use it. Default: the gossip port plus 1000."}),
    {"view",
     &Config::view,
     {"view", "cell|all",
      "'all' makes the agent a directory, which stores the members\n"
      "of all cells and serves other agents. Default: cell."},
     {.choice = true}},
    shared("subscribe", {"subscribe", "key[=value]",
                         "Store the members of other cells that have this tag, such\n"
                         "as svc.web, and run handlers for them. May be repeated."}),
    shared("directory_rows_max", {"", "",
                                  "Members that a directory or subscriber stores, up to\n"
                                  "16777216. Default: 2097152."})
        .tuning(),
    shared("fleet_event_rate", {"", "",
                                "Bytes per second that all senders together broadcast to\n"
                                "all cells. An event counts as its size plus 200 bytes.\n"
                                "Further events wait. Default: 4000000."})
        .tuning(),

    shared("bind", {"bind", "0.0.0.0:7946",
                    "Address to listen on for gossip: host, host:port, [v6] or\n"
                    "[v6]:port. 0.0.0.0 and [::] listen on IPv4 and IPv6.\n"
                    "Default: 0.0.0.0:7946."})
        .common()
        .begins("Addresses"),
    shared("advertise", {"advertise", "host:port",
                         "Address to advertise to other members. Default: the bind\n"
                         "address, or for a wildcard, the one that reaches the seeds."})
        .common(),
    {"interface",
     &Config::interface,
     {"iface", "name",
      "Network interface to bind to. If -bind names an address,\n"
      "the interface must have that address."}},
    Option{"rpc_addr",
           &Config::rpc_addr,
           {"rpc-addr", "127.0.0.1:7373",
            "Address to listen on for RPC: host:port, or a UNIX socket\n"
            "such as /run/starling.sock or unix:starling.sock. Default:\n"
            "127.0.0.1:7373."}}
        .begins("RPC and HTTP"),
    {"rpc_socket_mode",
     &Config::rpc_socket_mode,
     {"rpc-socket-mode", "0600",
      "Octal file mode of the RPC UNIX socket, which controls\n"
      "access to it. Default: 0600."}},
    {"rpc_auth",
     &Config::rpc_auth,
     {"", "token",
      "Token that RPC clients must present. Default: no\n"
      "authentication."},
     {.secret = true}},
    {"rpc_auth_file",
     &Config::rpc_auth_file,
     {"", "path",
      "File with the token of RPC administrators, instead of\n"
      "rpc_auth. Changes apply."}},
    {"rpc_read_auth_file",
     &Config::rpc_read_auth_file,
     {"", "path",
      "File with the token of read-only RPC clients. If it is set,\n"
      "every RPC client needs a token. Changes apply."}},
    {"read_only",
     &Config::read_only,
     {"read-only", "",
      "Give every RPC and HTTP client read access at most, with\n"
      "any token. The agent still applies key changes that other\n"
      "members start."}},
    // Each client needs a file descriptor, and the usual process limit is 1024.
    {"rpc_clients_max",
     &Config::rpc_clients_max,
     {"", "",
      "Maximum number of RPC connections, 1 to 900. A further\n"
      "connection evicts an unauthenticated one, or is closed.\n"
      "Default: 128."},
     {.min = 1, .max = 900}},
    // The minimum must fit the largest allowed event or query. There is a maximum because each
    // request is buffered whole.
    Option{"rpc_request_bytes_max",
           &Config::rpc_request_bytes_max,
           {"", "",
            "Maximum size in bytes of an RPC request header or body, 16\n"
            "KiB to 64 MiB. An event may always have 16 MiB. Default: 1\n"
            "MiB."},
           {.min = 16 << 10, .max = 64 << 20}}
        .tuning(),
    Option{"rpc_handshake_timeout",
           &Config::rpc_handshake_timeout,
           {"", "",
            "Time limit for an RPC client's handshake and\n"
            "authentication. 0s disables it. Default: 10s."}}
        .tuning(),
    Option{"rpc_request_timeout",
           &Config::rpc_request_timeout,
           {"", "",
            "Time limit for receiving an RPC request, from its first\n"
            "byte to its last. 0s disables it. Default: 10s."}}
        .tuning(),
    Option{"rpc_stall_timeout",
           &Config::rpc_stall_timeout,
           {"", "",
            "Time an RPC client may leave responses unread before it is\n"
            "disconnected. 0s disables the limit. Default: 1m."}}
        .tuning(),
    // Off by default: a drop-in replacement must not open a port that Serf does not open.
    Option{"http_addr",
           &Config::http_addr,
           {"http-addr", "127.0.0.1:7380",
            "Address to listen on for HTTP: web page, health checks,\n"
            "metrics and API. Default: off."}}
        .common(),
    {"http_auth_file",
     &Config::http_auth_file,
     {"", "path",
      "File with the HTTP bearer token, which is required for\n"
      "writes and for reads on non-loopback addresses, except\n"
      "health checks and metrics. Changes apply."}},
    {"http_read_auth_file",
     &Config::http_read_auth_file,
     {"", "path",
      "File with a second HTTP bearer token, which allows only\n"
      "reads. Changes apply."}},
    {"http_hosts",
     &Config::http_hosts,
     {"", "name",
      "Additional names to accept in the HTTP Host header on a\n"
      "loopback address."}},
    {"http_clients_max",
     &Config::http_clients_max,
     {"", "",
      "Maximum number of HTTP connections, 1 to 900, with at most\n"
      "32 per source address. Default: 128."},
     {.min = 1, .max = 900}},
    {"http_tls_cert",
     &Config::http_tls_cert,
     {"", "path",
      "PEM certificate file that enables HTTPS. Requires\n"
      "http_tls_key. Default: plain HTTP."}},
    {"http_tls_key", &Config::http_tls_key, {"", "path", "Private key file for http_tls_cert."}},
    Option{"dns_addr",
           &Config::dns_addr,
           {"dns-addr", "127.0.0.1:8600",
            "Address to listen on for DNS queries about services and\n"
            "members, such as web.service.starling. Default: off."},
           {.takes_effect = TakesEffect::at_reload}}
        .common()
        .begins("Service discovery"),
    {"dns_domain",
     &Config::dns_domain,
     {"", "starling", "Domain that the DNS server answers for. Default: starling."},
     {.takes_effect = TakesEffect::at_reload}},
    {"dns_ttl",
     &Config::dns_ttl,
     {"", "1s", "TTL of DNS answers, at most 24h. Default: 1s."},
     {.takes_effect = TakesEffect::at_reload}},
    Option{"services",
           &Config::services,
           {"service", "name:port",
            "Service instance of this member: name:port or name:ip:port.\n"
            "May be repeated. Files take Consul's definitions, also\n"
            "under the key 'service'."},
           {.secret = true, .objects = true, .takes_effect = TakesEffect::at_reload}}
        .common(),
    {"checks",
     &Config::checks,
     {"", "[]",
      "Checks in Consul's format, also under the key 'check'. Each\n"
      "applies to its service_id, or else to all services."},
     {.secret = true, .objects = true, .takes_effect = TakesEffect::at_reload}},
    {"service_tags",
     &Config::service_tags,
     {"", "role",
      "Tags whose values are also treated as service names.\n"
      "Default: role."}},
    Option{"shards",
           &Config::shards,
           {"shards", "N|auto",
            "Number of shards, 1 to 32. Each is a thread that handles\n"
            "part of the member table. 'auto' uses one per available\n"
            "physical core. Default: 1."}}
        .begins("Data plane"),
    // Off by default: agents on the same host would all pin their shards to the same cores.
    {"pin_shards",
     &Config::pin_shards,
     {"pin-shards", "",
      "Pin each shard to its own physical core, starting with the\n"
      "first, or on the NUMA node of the DPDK device. Do not use\n"
      "with several agents on one host."}},
    Option{"wait",
           &Config::wait,
           {"wait", "auto|block|adaptive|busy",
            "How an idle shard waits: 'block' sleeps at once,\n"
            "'adaptive' spins for 50 us first, and 'busy' never sleeps.\n"
            "'auto' is 'busy' with -io=dpdk, otherwise 'block'.\n"
            "Default: auto."},
           {.choice = true}}
        .tuning(),
    {"io",
     &Config::io,
     {"io", "auto|uring|sockets|dpdk",
      "Network transport. 'auto' uses io_uring, or sockets if the\n"
      "system forbids io_uring. Default: auto."},
     {.choice = true}},
    {"dpdk_args",
     &Config::dpdk_args,
     {"dpdk-args", "arguments",
      "DPDK startup arguments for -io=dpdk, such as\n"
      "\"--vdev=net_af_packet0,iface=eth0\"."}},
    {"dpdk_device",
     &Config::dpdk_device,
     {"dpdk-device", "name",
      "DPDK device to use, such as 0000:3b:00.0 or net_bonding0.\n"
      "Required if there are several besides a TAP device."}},
    {"dpdk_vlan",
     &Config::dpdk_vlan,
     {"dpdk-vlan", "id",
      "VLAN tag of all frames on the DPDK device, from 1 to 4094.\n"
      "Default: 0, untagged."},
     {.min = 0, .max = 4094}},
    Option{"encrypt_key",
           &Config::encrypt_key,
           {"encrypt", "key",
            "Gossip encryption key: 16, 24 or 32 bytes, base64-encoded.\n"
            "Cannot be combined with -keyring-file."},
           {.secret = true}}
        .begins("Encryption and packets"),
    {"keyring_file",
     &Config::keyring_file,
     {"keyring-file", "path",
      "File with a JSON array of base64 encryption keys. The\n"
      "first is the primary key. SIGHUP rereads the file."}},
    {"policy_file",
     &Config::policy_file,
     {"", "",
      "File that lists the public keys that may send commands\n"
      "and act as sequencers. SIGHUP rereads the file."}},
    shared("key_queries",
           {"", "",
            "Let members list and change this agent's keys. If false,\n"
            "keys change only through the keyring file."},
           TakesEffect::at_reload),
    shared("encrypt_verify_incoming",
           {"", "",
            "With a key, reject unencrypted gossip. Set it to false only\n"
            "while enabling encryption on a running cluster."}),
    shared("encrypt_verify_outgoing", {"", "",
                                       "With a key, encrypt outgoing gossip. Set it to false only\n"
                                       "while enabling encryption on a running cluster."}),
    shared("label", {"label", "text",
                     "Cluster label sent in every packet, at most 255 bytes.\n"
                     "Members with different labels cannot communicate. Serf\n"
                     "agents have no label. Default: none."}),
    shared("skip_inbound_label_check",
           {"", "",
            "Skip the label check on incoming traffic, because a proxy\n"
            "in front of the agent checks and removes labels."}),
    shared("disable_compression",
           {"disable-compression", "", "Do not compress outgoing messages."}),
    shared("serf_envelope", {"", "",
                             "Use Serf's encryption format, which has no replay protection,\n"
                             "with the peers that need it. If false, they cannot be members."}),
    shared("replay_window", {"", "30s",
                             "Age above which an encrypted message from a starling peer\n"
                             "is dropped, 2s to 1h."}),
    shared("disable_streams", {"disable-streams", "",
                               "Use only UDP between members. Joining then requires a\n"
                               "starling peer. For hosts whose packets bypass the kernel's\n"
                               "TCP stack."}),
    {"enable_compression",
     &Config::enable_compression,
     {"", "", "Has no effect, as in Serf. See -disable-compression."},
     {.takes_effect = TakesEffect::never}},

    shared("start_join", {"join", "address",
                          "Address of a member to join at startup, or a DNS SRV name\n"
                          "such as _serf._tcp.example.com. May be repeated. The agent\n"
                          "exits if no address can be reached."})
        .begins("Joining and restarting"),
    shared("retry_join", {"retry-join", "address",
                          "Like -join, but retries until a join succeeds. Names are\n"
                          "resolved on each attempt. exec=COMMAND runs a shell command\n"
                          "that prints addresses. May be repeated."})
        .common(),
    shared("reconnect_interval", {"", "",
                                  "Interval between attempts to reconnect to a failed member.\n"
                                  "Default: 30s."}),
    shared("reconnect_timeout", {"", "",
                                 "Time to keep and retry a failed member before it is\n"
                                 "reaped. Default: 24h."}),
    shared("tombstone_timeout", {"", "",
                                 "Time to keep a member that has left before it is reaped.\n"
                                 "Default: 24h."}),
    shared("dead_node_reclaim_time", {"", "",
                                      "Time after a member's failure until this agent accepts its\n"
                                      "name at a new address. 0s selects Serf's delay, which is\n"
                                      "also the maximum: 30s in the lan profile. Default: 1s."}),
    shared("retry_interval", {"retry-interval", "30s",
                              "Interval between -retry-join attempts, at least 1s.\n"
                              "Default: 30s."}),
    {"retry_max_attempts",
     &Config::retry_max_attempts,
     {"retry-max", "0",
      "Maximum number of -retry-join retries before the agent\n"
      "exits. Default: 0 (unlimited)."},
     {.zero_is_unset = true}},
    shared("replay_on_join", {"replay", "",
                              "When joining at startup, also deliver user events that\n"
                              "were sent before the join."}),
    shared("disable_auto_rejoin", {"", "",
                                   "Do not rejoin automatically through known addresses after\n"
                                   "losing all peers."}),
    shared("data_dir", {"data-dir", "path",
                        "Directory for all that survives a restart: peers, clocks,\n"
                        "rotated keys, tags set at run time, the KV store and a\n"
                        "sequencer's journal. Created if missing, and locked.\n"
                        "Options that name a file take precedence. Default: none."})
        .common(),
    {"snapshot_path",
     &Config::snapshot_path,
     {"snapshot", "path",
      "File that persists clocks and known members, so that the\n"
      "agent rejoins its cluster after a restart."}},
    shared("rejoin_after_leave", {"rejoin", "",
                                  "Rejoin from the snapshot even after a graceful leave.\n"
                                  "Requires -snapshot."}),
    shared("profile", {"profile", "lan|wan|local",
                       "Timing profile for failure detection and gossip. Default:\n"
                       "lan."})
        .begins("Protocol and limits"),
    shared("probe_interval", {"", "",
                              "Time between SWIM probes.\n"
                              "Default: that of -profile."})
        .tuning(),
    shared("probe_timeout", {"", "",
                             "Wait for the direct ack of a probe.\n"
                             "Default: that of -profile."})
        .tuning(),
    shared("suspicion_mult", {"", "",
                              "Factor of the suspicion timeout, 1 to 10.\n"
                              "Default: that of -profile."})
        .tuning(),
    shared("gossip_interval", {"", "",
                               "Time between gossip rounds.\n"
                               "Default: that of -profile."})
        .tuning(),
    shared("gossip_nodes", {"", "",
                            "Peers per gossip round, 1 to 14.\n"
                            "Default: that of -profile."})
        .tuning(),
    shared("push_pull_interval", {"", "",
                                  "Time between anti-entropy exchanges.\n"
                                  "Default: that of -profile."})
        .tuning(),
    shared("tcp_timeout", {"", "",
                           "Limit for one TCP exchange with a peer.\n"
                           "Default: that of -profile."})
        .tuning(),
    shared("protocol", {"protocol", "5", "Serf protocol version, 2 to 5. Default: 5."}),
    shared("broadcast_timeout", {"broadcast-timeout", "5s",
                                 "Time that a leave waits for its broadcast, at least 1s.\n"
                                 "Raised to 40 ms per hosted member if that is longer.\n"
                                 "Default: 5s."}),
    {"leave_on_terminate",
     &Config::leave_on_terminate,
     {"", "", "Leave the cluster gracefully on SIGTERM."},
     {.takes_effect = TakesEffect::at_reload}},
    {"skip_leave_on_interrupt",
     &Config::skip_leave_on_interrupt,
     {"", "", "Exit on SIGINT without leaving the cluster."},
     {.takes_effect = TakesEffect::at_reload}},
    shared("query_size_limit", {"", "", "Maximum size of a query in bytes. Default: 1024."}),
    shared("query_response_size_limit",
           {"", "", "Maximum size of a query response in bytes. Default: 1024."}),
    shared("user_event_size_limit", {"", "",
                                     "Maximum size in bytes of a user event for Serf members, or\n"
                                     "with a stop rule, up to 9216. Default: 512."}),
    shared("packet_size", {"packet-size", "bytes",
                           "Maximum UDP payload, 1200 to 1452: the path MTU minus 28\n"
                           "for IPv4, or minus 48 for IPv6. Set it on every member.\n"
                           "Default: 1232, or up to Serf's 1400 while a query or an\n"
                           "event for Serf members needs more."}),
    shared("disable_name_resolution",
           {"", "",
            "Disable the vote that resolves a name conflict between two\n"
            "members."}),
    {"validate_node_names",
     &Config::validate_node_names,
     {"", "",
      "Reject local and hosted member names that exceed 128\n"
      "characters or contain anything but letters, digits, dashes\n"
      "and dots."}},
    shared("members_max", {"members-max", "131072",
                           "Capacity of the member table, 1 to 16777216. Unused rows\n"
                           "take only address space. A full table evicts departed\n"
                           "members, then refuses new ones. Default: 131072."}),
    shared("streams_max", {"", "", "Concurrent TCP streams with peers, 4 to 4096. Default: 64."})
        .tuning(),
    shared("stream_buffer_bytes",
           {"", "", "Buffers of all TCP streams with peers, 1 MiB to 1 GiB, in bytes."})
        .tuning(),
    shared("sender_logs_max", {"", "",
                               "Senders of user events that each shard tracks, 16 to\n"
                               "1048576. Default: 16384."})
        .tuning(),
    shared("broadcast_queue_bytes", {"", "",
                                     "Storage for each shard's queued membership updates, 1 MiB\n"
                                     "to 1 GiB, in bytes. Default: 16777216."})
        .tuning(),
    shared("disable_coordinates",
           {"", "", "Disable network coordinates, which 'starling rtt' needs."}),
    shared("coordinates_max", {"", "",
                               "Maximum number of network coordinates to store, up to\n"
                               "16777216. Default: 0, which means the smaller of\n"
                               "members_max and 16384."})
        .tuning(),
    Option{"host_members",
           &Config::host_members,
           {"host-members", "FILE|PREFIX:COUNT",
            "Additional members to host, each of which appears as a\n"
            "separate agent. PREFIX:COUNT hosts PREFIX-0001 and so on.\n"
            "FILE holds a JSON array of\n"
            "{\"name\": ..., \"tags\": {...}, \"advertise\": \"ip[:port]\",\n"
            "\"pid_file\": \"/run/web.pid\"}. A member with a pid_file is\n"
            "alive while that process runs. Read at startup only; use\n"
            "'starling host' and 'starling unhost' later."}}
        .begins("Hosted members"),
    {"hosted_max",
     &Config::hosted_max,
     {"hosted-max", "64",
      "Maximum number of hosted members, including the agent's\n"
      "own, up to 1048576. Default: twice the number at startup,\n"
      "at least 64."},
     {.max = 1 << 20}},

    Option{"event_handlers",
           &Config::event_handlers,
           {"event-handler", "[filters=]command",
            "Shell command to run on events. May be repeated. Filters\n"
            "are a comma-separated list of member-join, member-leave,\n"
            "member-failed, member-update, member-reap, user,\n"
            "user:NAME, query, query:NAME, ordered:TOPIC,\n"
            "optimistic:TOPIC, incident, gap and *.\n"
            "A member filter can have a delay:\n"
            "member-failed+30s runs after 30 s, for the members that\n"
            "are still failed."},
           {.takes_effect = TakesEffect::at_reload}}
        .common()
        .begins("Events"),
    {"event_handler_timeout",
     &Config::event_handler_timeout,
     {"event-handler-timeout", "0s",
      "Time after which a running event handler is terminated.\n"
      "Default: 0s (no limit)."}},
    {"event_gossip",
     &Config::event_gossip,
     {"event-gossip", "event=rule",
      "Gossip stop rule for events sent through this agent. The\n"
      "event is a name, or a prefix followed by *. See 'starling\n"
      "event -help' for the rules. May be repeated; the first\n"
      "match wins."},
     {.takes_effect = TakesEffect::at_reload}},
    Option{"event_gossip_rate",
           &Config::event_gossip_rate,
           {"event-gossip-rate", "250",
            "Events with a stop rule that this agent sends per second, 1\n"
            "to 50000. Further events wait. A higher rate risks losses\n"
            "without a gap. Default: 250."},
           {.min = 1, .max = 50'000}}
        .tuning(),
    shared("event_rate_limit", {"event-rate-limit", "bytes",
                                "Maximum bytes per second of the user events sent through\n"
                                "this agent. Further events wait. Default: 0 (no limit)."}),
    shared("event_retention", {"event-retention", "bytes",
                               "Memory per shard for recent user events, which serves repair\n"
                               "and slow consumers, 256 KiB to 1 GiB. Default: 64 MiB."}),
    Option{"consumer_memory",
           &Config::consumer_memory,
           {"consumer-memory", "bytes",
            "Memory for the events that wait for handlers and clients, 32\n"
            "MiB to 1 GiB. Each may use a quarter. Default: 256 MiB."},
           {.min = 32 << 20, .max = 1 << 30}}
        .tuning(),
    {"disable_bench",
     &Config::disable_bench,
     {"disable-bench", "",
      "Refuse to send the test load of 'starling bench', and stop\n"
      "any run that samples this agent from starting."}},
    shared("order_gap_time", {"order-gap-time", "30s",
                              "Time that ordered events wait for a missing predecessor\n"
                              "before a gap is reported. Default: 30s."}),
    shared("order_retention", {"order-retention", "bytes",
                               "Memory for recent ordered events, per sequencer group,\n"
                               "64 KiB to 1 GiB. Consumers read older total order events\n"
                               "from the journal. Default: 16 MiB."}),
    Option{"kv_file",
           &Config::kv_file,
           {"kv-file", "path",
            "File that persists the KV store, so that it survives a\n"
            "restart of the whole cluster."}}
        .begins("KV store"),
    shared("kv_keys_max", {"", "",
                           "This agent refuses new keys once the KV store holds this\n"
                           "many, 1 to 65536. Default: 4096."}),
    shared("kv_bytes_max", {"", "",
                            "This agent refuses new data once the KV store holds this\n"
                            "many bytes of keys, values and writer names, 4 KiB to\n"
                            "4 MiB. Default: 1 MiB."}),
    shared("kv_tombstone_timeout", {"", "",
                                    "How long the KV store remembers a deleted or expired key,\n"
                                    "1m to 87600h. A longer partition can bring the key back.\n"
                                    "Default: 24h."}),
    shared("order_verified", {"order-verified", "topic",
                              "Topic on which only events ordered by a sequencer are\n"
                              "delivered. May be repeated."})
        .begins("Sequencer"),
    {"sequencer",
     &Config::sequencer,
     {"sequencer", "topics",
      "Act as the sequencer for these topics: a comma-separated\n"
      "list of topic prefixes, or 'all'. Requires -journal."}},
    {"journal",
     &Config::journal,
     {"journal", "dir|etcd:urls",
      "Location of the sequencer's journal: a directory, or\n"
      "etcd:https://HOST:PORT,... for failover between several\n"
      "sequencers."}},
    {"journal_retention",
     &Config::journal_retention,
     {"journal-retention", "bytes",
      "Bytes of events that the journal retains for consumers,\n"
      "64 KiB to 1 GiB. A sequencer also keeps them in memory.\n"
      "Default: 64 MiB."},
     {.min = 64 << 10, .max = 1 << 30}},
    {"journal_cluster_id",
     &Config::journal_cluster_id,
     {"journal-cluster-id", "name",
      "Name of this cluster in the keys of an etcd journal.\n"
      "Default: the value of -label, or 'default'."}},
    {"etcd_prefix",
     &Config::etcd_prefix,
     {"etcd-prefix", "/starling", "Prefix of the keys of an etcd journal. Default: /starling."}},
    {"etcd_ca_file",
     &Config::etcd_ca_file,
     {"etcd-ca-file", "path",
      "PEM file of the authorities that sign the certificates of\n"
      "the etcd servers. Default: the system's authorities."}},
    {"etcd_cert_file",
     &Config::etcd_cert_file,
     {"etcd-cert-file", "path",
      "PEM file of the client certificate for etcd. Without\n"
      "-etcd-user, its common name is the etcd user."}},
    {"etcd_key_file",
     &Config::etcd_key_file,
     {"etcd-key-file", "path", "PEM file of the private key of -etcd-cert-file."}},
    {"etcd_user",
     &Config::etcd_user,
     {"etcd-user", "name",
      "User name for etcd. Requires -etcd-password-file or\n"
      "etcd_password."}},
    {"etcd_password_file",
     &Config::etcd_password_file,
     {"etcd-password-file", "path", "File whose first line is the password of -etcd-user."}},
    {"etcd_password",
     &Config::etcd_password,
     {"", "", "Password of the etcd user."},
     {.secret = true}},
    {"etcd_compaction",
     &Config::etcd_compaction,
     {"etcd-compaction", "5m",
      "Compact etcd's history that is older than this time, for\n"
      "all applications that use that etcd. Default: off."}},
    {"sequencer_key",
     &Config::sequencer_key,
     {"sequencer-key", "key",
      "Private key with which this sequencer signs events, from\n"
      "'starling keygen -sign'."},
     {.secret = true}},
    Option{"log_level",
           &Config::log_level,
           {"log-level", "info",
            "Minimum level to log: trace, debug, info, warn or err.\n"
            "Default: info."},
           {.any_case = true, .takes_effect = TakesEffect::at_reload}}
        .common()
        .begins("Logs and metrics"),
    {"log_json",
     &Config::log_json,
     {"log-json", "",
      "Print each line of output as a JSON object with the fields\n"
      "@level, @message, @module and @timestamp."}},
    {"enable_syslog", &Config::enable_syslog, {"syslog", "", "Also send the log to syslog."}},
    {"syslog_facility",
     &Config::syslog_facility,
     {"", "", "Syslog facility for -syslog. Default: LOCAL0."},
     {.any_case = true}},
    {"statsite_addr",
     &Config::statsite_addr,
     {"", "host:port", "Address of a statsite server to send metrics to, over TCP."}},
    {"statsd_addr",
     &Config::statsd_addr,
     {"", "host:port", "Address of a statsd server to send metrics to, over UDP."}},
    Option{"discover",
           &Config::discover,
           {"discover", "name",
            "Cluster name for mDNS discovery. The agent joins members\n"
            "that use the same name."}}
        .begins("Multicast DNS"),
    {"mdns.interface",
     &Config::mdns_interface,
     {"mdns-iface", "name",
      "Network interface for -discover. Default: the value of\n"
      "-iface."}},
    {"mdns.disable_ipv4",
     &Config::mdns_disable_ipv4,
     {"mdns-disable-ipv4", "", "Do not use IPv4 for mDNS discovery."}},
    {"mdns.disable_ipv6",
     &Config::mdns_disable_ipv6,
     {"mdns-disable-ipv6", "", "Do not use IPv6 for mDNS discovery."}},
});

}  // namespace starling::agent
