#include <algorithm>
#include <array>
#include <thread>

#include <fmt/format.h>

#include "agent/cli/columns.h"
#include "agent/cli/command.h"
#include "agent/cli/interrupt.h"
#include "agent/cli/sign_flags.h"
#include "node/kv/lww_map.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

// A write directly after an agent's start waits for 10 s in total while the replica loads.
constexpr int kv_write_attempts = 200;
constexpr Duration kv_write_pause = std::chrono::milliseconds(50);

struct KvFlags : RequestFlags {
  Duration ttl{};
  bool stale = false;
  SignFlags signing;

  FlagSet flags() {
    FlagSet all = RequestFlags::flags();
    all.duration(
        {"ttl", "30s", "For set: delete the key after this time, unless it is\nset again."}, ttl);
    all.boolean(
        {"stale", "", "For get, list and sum: read even if the agent's replica\nis not ready."},
        stale);
    signing.define(all);
    return all;
  }
};

Help kv_help() {
  KvFlags options;
  return help_text("kv [options] operation [key] [value]",
                   "  Reads and writes the KV store that all starling agents of a cluster share.\n"
                   "  The store is meant for small settings: every agent holds a full copy, and\n"
                   "  writes are broadcast. Among concurrent writes, the latest one wins.\n\n"
                   "    get KEY           print the value\n"
                   "    set KEY VALUE     set the key on all members\n"
                   "    delete KEY        delete the key on all members\n"
                   "    list [PREFIX]     list matching keys with their values and writers\n"
                   "    sum [PREFIX]      add up the integer values of matching keys\n"
                   "    watch [PREFIX]    print the matching keys, then 'live', then each change\n",
                   options.flags());
}

struct KvOperation {
  std::string_view name;
  std::size_t arguments_min, arguments_max;  // number of arguments
};
constexpr std::array<KvOperation, 6> operations{{
    {"get", 1, 1},
    {"set", 2, 2},
    {"delete", 1, 1},
    {"list", 0, 1},
    {"sum", 0, 1},
    {"watch", 0, 1},
}};

nlohmann::ordered_json entry_json(const KvEntry& entry) {
  nlohmann::ordered_json shown;
  for (const auto& [name, bytes] : {std::pair("key", &entry.key), {"value", &entry.value}}) {
    if (is_utf8(*bytes)) {
      shown[name] = *bytes;
    } else {
      shown[std::string(name) + "_base64"] = base64_encode(*bytes);
    }
  }
  shown["writer"] = entry.writer;
  shown["id"] = entry.id;
  if (entry.ttl_ns > 0) shown["ttl_ms"] = entry.ttl_ms();
  return shown;
}

void print_kv_response(const KvRequest& request, const KvResponse& answer, const Console& console) {
  if (request.operation == "sum") {
    console.out << answer.total << "\n";
  } else if (request.operation == "list") {
    Columns columns;
    for (const KvEntry& entry : answer.entries) {
      columns.add({{entry.key}, {entry.value}, {entry.writer}});
    }
    columns.print(console.out, console.colored);
    if (!answer.entries.empty()) console.out << "\n";
  } else if (request.operation == "get") {
    for (const KvEntry& entry : answer.entries) console.out << printable_text(entry.value) << "\n";
  } else {
    console.out << fmt::format("Key '{}' {}\n", printable(request.key),
                               request.operation == "set" ? "set" : "deleted");
  }
}

void print_kv_response_json(const KvRequest& request, const KvResponse& answer,
                            const Console& console) {
  if (request.operation == "sum") {
    return print_json(
        console.out,
        {{"total", answer.total}, {"numbers", answer.numbers}, {"others", answer.others}});
  }
  if (request.operation != "list") {
    for (const KvEntry& entry : answer.entries) print_json(console.out, entry_json(entry));
    return;
  }
  nlohmann::ordered_json entries = nlohmann::ordered_json::array();
  for (const KvEntry& entry : answer.entries) entries.push_back(entry_json(entry));
  print_json(console.out, {{"entries", std::move(entries)}});
}

// Prints a change as JSON, or as the kv operation that would repeat it: "set KEY VALUE" or "delete
// KEY".
void print_change(const KvChange& change, bool as_json, const Console& console) {
  if (change.live) {
    console.out << (as_json ? "{\"live\":true}\n" : "live\n");
  } else if (as_json) {
    nlohmann::ordered_json shown = entry_json(change.entry());
    shown["deleted"] = change.deleted;
    print_json(console.out, shown);
  } else if (change.deleted) {
    console.out << "delete " << printable(change.key) << "\n";
  } else {
    console.out << "set " << printable(change.key) << " " << printable(change.value) << "\n";
  }
  console.out.flush();
}

int watch(RpcClient& client, const std::string& prefix, bool as_json, Console& console) {
  const auto changes = client.stream({.type = "kv:" + prefix});
  if (!changes) return console.fail("Error starting stream: " + changes.error());
  const InterruptDescriptor interrupt;
  for (;;) {
    const auto record = client.next_record(interrupt.descriptor());
    if (!record) return console.fail("the agent has exited or crashed");
    if (!*record) return 0;
    if (const auto change = decode_as<KvChange>(as_bytes((*record)->body))) {
      print_change(*change, as_json, console);
    }
  }
}

// Sends the request, with a signature if it is a write and `signing` has a key.
std::expected<KvResponse, Error> call_kv(RpcClient& client, KvRequest request,
                                         const SignFlags& signing) {
  if (request.reads() || !signing.signer()) return client.call(request);
  const auto replaced = client.call(KvRequest{.operation = "version", .key = request.key});
  if (!replaced) return replaced;
  const auto kind =
      request.operation == "set" ? member::CommandKind::kv_set : member::CommandKind::kv_delete;
  request.value = signing.signer()->sign_kv(
      {kind, request.key, {}, request.value},
      {.ttl_us = (static_cast<std::uint64_t>(request.ttl_ns) + 999) / 1000,
       .replaced_us = replaced->entries.empty() ? 0 : replaced->entries.front().id});
  return client.call(request);
}

int run_kv(std::span<const std::string> arguments, Console& console) {
  KvFlags options;
  FlagSet flags = options.flags();
  const auto words = parse_flags(flags, arguments, kv_help(), console);
  if (!words) return words.error();
  const auto operation = words->empty()
                             ? operations.end()
                             : std::ranges::find(operations, words->front(), &KvOperation::name);
  if (operation == operations.end()) {
    return refuse("The operation must be one of get, set, delete, list, sum and watch.", kv_help(),
                  console);
  }
  const std::size_t given = words->size() - 1;
  if (given < operation->arguments_min || given > operation->arguments_max) {
    return refuse(fmt::format("Too {} arguments for {}.",
                              given < operation->arguments_min ? "few" : "many", operation->name),
                  kv_help(), console);
  }
  if (options.ttl != Duration{} && operation->name != "set") {
    return refuse("-ttl applies only to set.", kv_help(), console);
  }
  KvRequest request{.operation = words->front(),
                    .key = given > 0 ? words->at(1) : "",
                    .value = given > 1 ? words->at(2) : "",
                    .ttl_ns = options.ttl.count(),
                    .stale = options.stale};
  const bool writes = request.operation == "set" || request.operation == "delete";
  if (writes) {
    if (const auto error = options.signing.load()) return console.fail(*error);
    if (options.signing.signer() && request.ttl_ns < 0)
      return console.fail("-ttl must not be negative");
  }
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  if (request.operation == "watch") {
    return watch(*client, request.key, options.format.json(), console);
  }
  auto answer = call_kv(*client, request, options.signing);
  for (int attempt = 1; writes && attempt < kv_write_attempts && !answer; ++attempt) {
    if (answer.error().code == ErrorCode::not_ready) {
      std::this_thread::sleep_for(kv_write_pause);
    } else if (!answer.error().text.starts_with(kv::outdated_write_text)) {
      break;
    }
    answer = call_kv(*client, request, options.signing);
  }
  if (!answer)
    return console.fail(fmt::format("Error in {}: {}", operation->name, answer.error().text));
  options.format.json() ? print_kv_response_json(request, *answer, console)
                        : print_kv_response(request, *answer, console);
  return 0;
}

}  // namespace

Command kv_command() {
  return {"kv", "Read and write the cluster's KV store", kv_help(), run_kv};
}

}  // namespace starling::agent::cli
