// Real etcd servers on loopback, by default three with TLS, client certificates and authentication.
// The user `starling` can access only the keys under /starling/.
#pragma once

#include <csignal>
#include <cstring>
#include <string>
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
#include "io/journal/etcd_client.h"
#include "tests/support/own_address.h"
#include "tests/support/temporary_directory.h"
#include "wire/base/check.h"

namespace starling::test {

class EtcdCluster {
 public:
  static constexpr const char* password = "correct-horse";
  struct Options {
    std::size_t servers = 3;
    bool secure = true;
    std::vector<std::string> flags = {};
  };

  static bool installed() {
    return access("/usr/bin/etcd", X_OK) == 0 && access("/usr/bin/etcdctl", X_OK) == 0;
  }

  explicit EtcdCluster(Options options) : options_(std::move(options)) {
    // The address is private to this process, so ports stay free while a server is down.
    const std::string host = io::to_text(own_address());
    std::vector<io::File> held;  // so that no port is picked twice
    for (std::size_t i = 0; i < options_.servers; ++i) {
      clients_.push_back((options_.secure ? "https://" : "http://") + host + ":" + free_port(held));
      peers_.push_back("http://" + host + ":" + free_port(held));
    }
    held.clear();
    certify("ca", "");
    certify("server", "subjectAltName=IP:" + host);
    for (const char* user : {"root", "starling"}) certify(user, "extendedKeyUsage=clientAuth");
    processes_.resize(options_.servers);
    for (std::size_t i = 0; i < options_.servers; ++i) start(i);
    leader();
    if (!options_.secure) return;
    for (const std::string& command : std::vector<std::string>{
             std::string("user add root:") + password, "user grant-role root root",
             std::string("user add starling:") + password, "role add journal",
             "role grant-permission journal --prefix readwrite /starling/",
             "user grant-role starling journal", "auth enable"}) {
      ctl(command);
    }
  }
  ~EtcdCluster() {
    for (std::size_t i = 0; i < options_.servers; ++i) kill(i);
  }
  EtcdCluster(const EtcdCluster&) = delete;
  EtcdCluster& operator=(const EtcdCluster&) = delete;

  // NAME.pem or NAME.key, for the names ca, server, root and starling.
  std::string file(const std::string& name) const { return directory_.path(name); }

  // Options for a client that authenticates by its certificate's common name.
  order::EtcdClient::Options client(const std::string& user = "starling") const {
    order::EtcdClient::Options options{
        .tls = {file("ca.pem"), file(user + ".pem"), file(user + ".key")}};
    for (const std::string& url : clients_)
      options.servers.push_back(*order::parse_server_url(url));
    return options;
  }
  // The same for a password. The certificate's name is not that of a user.
  order::EtcdClient::Options client_with_password(std::string text = password) const {
    order::EtcdClient::Options options = client("server");
    options.user = "starling";
    options.password = [text] { return text; };
    return options;
  }

  // Runs etcdctl as root. It must succeed.
  void ctl(const std::string& command) const {
    const std::string tls = " --cacert=ca.pem --cert=root.pem --key=root.key ";
    shell("ETCDCTL_API=3 etcdctl --endpoints=" + clients_[0] + (options_.secure ? tls : " ") +
          command);
  }

  void start(std::size_t number) {
    std::string cluster;
    for (std::size_t i = 0; i < options_.servers; ++i) {
      cluster += (i == 0 ? "s" : ",s") + std::to_string(i) + "=" + peers_[i];
    }
    const std::string name = "s" + std::to_string(number);
    std::vector<std::string> words{"etcd",
                                   "--name=" + name,
                                   "--data-dir=" + file(name),
                                   "--listen-client-urls=" + clients_[number],
                                   "--advertise-client-urls=" + clients_[number],
                                   "--listen-peer-urls=" + peers_[number],
                                   "--initial-advertise-peer-urls=" + peers_[number],
                                   "--initial-cluster=" + cluster};
    if (options_.secure) {
      words.insert(words.end(),
                   {"--cert-file=" + file("server.pem"), "--key-file=" + file("server.key"),
                    "--trusted-ca-file=" + file("ca.pem"), "--client-cert-auth"});
    }
    words.insert(words.end(), options_.flags.begin(), options_.flags.end());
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

  void signal(std::size_t number, int what) const {
    ::kill(processes_[number], what);
    // On a busy machine, the server's other threads can go on serving until one takes the signal.
    siginfo_t stopped;
    if (what == SIGSTOP) waitid(P_PID, processes_[number], &stopped, WSTOPPED | WEXITED | WNOWAIT);
  }

  // Waits until a server reports itself as the Raft leader.
  std::size_t leader() const {
    const Instant end = io::MonotonicClock::now() + std::chrono::minutes(2);
    for (std::size_t i = 0;; i = (i + 1) % options_.servers) {
      CHECK(io::MonotonicClock::now() < end);
      order::EtcdClient::Options one = client("root");
      one.servers = {one.servers[i]};
      const auto status = order::EtcdClient(one).call(order::etcd::status(),
                                                      {.timeout = std::chrono::milliseconds(300)});
      if (status && status->leader == status->member) return i;
    }
  }

 private:
  void shell(const std::string& command) const {
    const std::string line = "cd " + directory_.path() + " && { " + command + "\n} >output 2>&1";
    EXPECT_EQ(std::system(line.c_str()), 0) << command << ": " << directory_.read("output");
  }
  // Without an extension, the certificate is the authority's.
  void certify(const std::string& name, const std::string& extension) const {
    const std::string issuer =
        " -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext ";
    shell("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=" + name +
          " -keyout " + name + ".key -out " + name + ".pem" +
          (extension.empty() ? "" : issuer + extension));
  }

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

  Options options_;
  test::TemporaryDirectory directory_;
  std::vector<std::string> clients_, peers_;
  std::vector<pid_t> processes_;
};

// A fixture whose tests share one cluster. A test restarts the servers that it stops.
class WithEtcd : public testing::Test {
 protected:
  void SetUp() override {
    if (!EtcdCluster::installed()) GTEST_SKIP() << "needs the packages etcd-server and etcd-client";
    cluster().leader();
  }
  static EtcdCluster& cluster() {
    static EtcdCluster shared({});
    return shared;
  }
  static std::string test_name() {
    return testing::UnitTest::GetInstance()->current_test_info()->name();
  }
};

}  // namespace starling::test
