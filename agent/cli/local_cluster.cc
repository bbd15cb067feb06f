#include "agent/cli/local_cluster.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>

#include <fmt/format.h>

#include "core/api/events.h"
#include "io/storage/text_file.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

constexpr std::chrono::milliseconds local_poll_interval(20);
constexpr Duration local_step_timeout = std::chrono::seconds(30);
constexpr auto local_polls_max = local_step_timeout / local_poll_interval;

// Returns a quoted value of an agent's banner, or an empty string if it is not complete yet.
std::string value_in_banner(const std::string& output, std::string_view label) {
  const std::size_t open = output.find('\'', output.find(label));
  const std::size_t close = open == output.npos ? open : output.find('\'', open + 1);
  return close == output.npos ? "" : output.substr(open + 1, close - open - 1);
}

}  // namespace

LocalCluster::~LocalCluster() {
  for (const Process& process : agents_) kill(process.id, SIGKILL);
  for (const Process& process : agents_) waitpid(process.id, nullptr, 0);
  pipe_.close();
  if (cleaner_ > 0) waitpid(cleaner_, nullptr, 0);
}

std::expected<void, std::string> LocalCluster::start(const Options& options) {
  auto result = create_directory();
  while (result && agents_.size() < options.agents) {
    std::vector<std::string> flags = options.flags;
    if (!agents_.empty()) flags.push_back("-join=" + agents_.front().bind);
    if (options.sequencer && agents_.size() + 1 == options.agents)
      flags.insert(flags.end(), {"-sequencer=all", "-journal=" + directory_ + "/journal"});
    result = add_agent(std::move(flags));
  }
  for (const Process& process : agents_) {
    if (result) result = await_ready(process, options.sequencer);
  }
  return result;
}

std::expected<void, std::string> LocalCluster::create_directory() {
  std::array<char, 32> key{};
  if (getentropy(key.data(), key.size()) != 0) return io::file_failure("generate", "key", errno);
  key_ = base64_encode({key.data(), key.size()});
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return io::file_failure("create", "pipe", errno);
  const io::File read_end(ends[0]);
  pipe_ = io::File(ends[1]);
  const char* const parent = std::getenv("TMPDIR");
  directory_ = fmt::format("{}/starling-bench-XXXXXX", parent && *parent ? parent : "/tmp");
  if (mkdtemp(directory_.data()) == nullptr) return io::file_failure("mkdir", directory_, errno);
  cleaner_ = fork();
  if (cleaner_ == 0) {
    setsid();
    pipe_.close();
    char byte;
    while (read(ends[0], &byte, 1) < 0 && errno == EINTR) continue;
    std::error_code ignored;
    std::filesystem::remove_all(directory_, ignored);
    _exit(0);
  }
  if (cleaner_ < 0) {
    const int error = errno;
    rmdir(directory_.c_str());
    return io::file_failure("fork", "cleaner", error);
  }
  return io::write_text_file(directory_ + "/config.json",
                             fmt::format(R"({{"encrypt_key": "{0}", "rpc_auth": "{0}"}})", key_));
}

std::expected<void, std::string> LocalCluster::add_agent(std::vector<std::string> flags) {
  const std::string name = fmt::format("local-{}", agents_.size() + 1),
                    log = directory_ + "/" + name;
  flags.insert(flags.begin(),
               {"starling", "agent", "-node=" + name, "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0",
                "-config-file=" + directory_ + "/config.json"});
  std::vector<char*> arguments;
  for (std::string& flag : flags) arguments.push_back(flag.data());
  arguments.push_back(nullptr);
  const io::File output(open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (!output.open()) return io::file_failure("open", log, errno);
  const pid_t parent = getpid(), id = fork();
  if (id < 0) return io::file_failure("fork", name, errno);
  if (id == 0) {
    setsid();  // Ctrl-C must leave the agents running for the last reports
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent) _exit(1);
    fcntl(pipe_.descriptor(), F_SETFD, 0);
    dup2(output.descriptor(), STDOUT_FILENO);
    dup2(output.descriptor(), STDERR_FILENO);
    execv("/proc/self/exe", arguments.data());
    _exit(1);
  }
  Process& process = agents_.emplace_back(Process{.id = id});
  std::string text;
  for (int polls = 0; polls < local_polls_max; ++polls) {
    if (interrupt_.wait(local_poll_interval)) return std::unexpected("interrupted");
    const bool exited = waitpid(id, nullptr, WNOHANG) != 0;
    text = io::read_text_file(log).value_or("");
    if (exited) {
      agents_.pop_back();
      break;
    }
    process.bind = value_in_banner(text, "Bind addr:");
    process.rpc = value_in_banner(text, "RPC addr:");
    if (!process.rpc.empty()) return {};
  }
  return std::unexpected(
      fmt::format("agent did not start: member={} output={}", name, go_quote(text.substr(0, 300))));
}

std::expected<void, std::string> LocalCluster::await_ready(const Process& process, bool sequencer) {
  auto client = RpcClient::connect(process.rpc, key_);
  if (!client) return std::unexpected(client.error());
  client->interrupt_by(interrupt_.descriptor());
  for (int polls = 0;; ++polls) {
    std::size_t members = 0;
    const auto listed = client->members([&](MemberInfo&&) { ++members; });
    if (!listed) return std::unexpected(listed.error().text);
    if (members == agents_.size()) break;
    if (polls == local_polls_max) return std::unexpected("agents did not form a cluster");
    if (interrupt_.wait(local_poll_interval)) return std::unexpected("interrupted");
  }
  if (!sequencer) return {};
  const auto published = client->publish({.name = events::benchmark_name,
                                          .topic = events::benchmark_name,
                                          .order = "total",
                                          .timeout_ns = local_step_timeout.count()});
  if (!published) return std::unexpected(published.error());
  return {};
}

}  // namespace starling::agent::cli
