// Three real etcd servers on loopback. They and their files are removed when the program ends.
#pragma once

#include <array>
#include <csignal>
#include <cstring>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <arpa/inet.h>
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "io/address.h"
#include "io/clock.h"
#include "io/file.h"
#include "order/journals/etcd_client.h"
#include "tests/support/own_address.h"
#include "tests/support/temporary_directory.h"
#include "wire/base/check.h"

namespace starling::test {

class EtcdCluster {
 public:
  static constexpr std::size_t servers = 3;

  static bool installed() {
    return access("/usr/bin/etcd", X_OK) == 0 || access("/usr/local/bin/etcd", X_OK) == 0;
  }

  EtcdCluster() {
    // The address is private to this process, so ports stay free while a server is down.
    const std::string host = "http://" + io::to_text(own_address()) + ":";
    std::vector<io::File> held;  // so that no port is picked twice
    for (std::size_t i = 0; i < servers; ++i) {
      clients_[i] = host + free_port(held);
      peers_[i] = host + free_port(held);
    }
    held.clear();
    for (std::size_t i = 0; i < servers; ++i) start(i);
  }
  ~EtcdCluster() {
    for (std::size_t i = 0; i < servers; ++i) kill(i);
  }
  EtcdCluster(const EtcdCluster&) = delete;
  EtcdCluster& operator=(const EtcdCluster&) = delete;

  std::vector<std::string> urls() const { return {clients_.begin(), clients_.end()}; }

  void start(std::size_t number) {
    std::string cluster;
    for (std::size_t i = 0; i < servers; ++i) {
      cluster += (i == 0 ? "s" : ",s") + std::to_string(i) + "=" + peers_[i];
    }
    const std::string name = "s" + std::to_string(number);
    std::vector<std::string> words{"etcd",
                                   "--name=" + name,
                                   "--data-dir=" + directory_.path() + "/" + name,
                                   "--listen-client-urls=" + clients_[number],
                                   "--advertise-client-urls=" + clients_[number],
                                   "--listen-peer-urls=" + peers_[number],
                                   "--initial-advertise-peer-urls=" + peers_[number],
                                   "--initial-cluster=" + cluster};
    std::vector<char*> arguments;
    for (std::string& word : words) arguments.push_back(word.data());
    arguments.push_back(nullptr);
    processes_[number] = fork();
    CHECK(processes_[number] >= 0);
    if (processes_[number] != 0) return;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    const int nowhere = open("/dev/null", O_RDWR);
    for (const int stream : {0, 1, 2}) dup2(nowhere, stream);
    execvp(arguments[0], arguments.data());
    _exit(127);
  }
  void kill(std::size_t number) {
    if (processes_[number] <= 0) return;
    ::kill(processes_[number], SIGKILL);
    waitpid(processes_[number], nullptr, 0);
    processes_[number] = 0;
  }

  // Returns the leader, or nullopt if none is elected within two minutes.
  std::optional<std::size_t> leader() const {
    const Instant end = io::MonotonicClock::now() + std::chrono::minutes(2);
    while (io::MonotonicClock::now() < end) {
      for (std::size_t i = 0; i < servers; ++i) {
        const auto status = order::EtcdClient({clients_[i]})
                                .call("/v3/maintenance/status", nlohmann::json::object());
        const std::string_view leading = status ? order::text_at(*status, "leader") : "";
        if (!leading.empty() && leading != "0" &&
            leading == order::text_at(order::member_at(*status, "header"), "member_id")) {
          return i;
        }
      }
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
    return std::nullopt;
  }

 private:
  static std::string free_port(std::vector<io::File>& held) {
    const io::File& socket = held.emplace_back(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in address{.sin_family = AF_INET};
    std::memcpy(&address.sin_addr, own_address().bytes().data(), sizeof address.sin_addr);
    socklen_t size = sizeof address;
    auto* const any = reinterpret_cast<sockaddr*>(&address);
    CHECK(bind(socket.descriptor(), any, size) == 0);
    CHECK(getsockname(socket.descriptor(), any, &size) == 0);
    return std::to_string(ntohs(address.sin_port));
  }

  test::TemporaryDirectory directory_;
  std::array<std::string, servers> clients_, peers_;
  std::array<pid_t, servers> processes_{};
};

}  // namespace starling::test
