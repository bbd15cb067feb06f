#include "io/journal/etcd_client.h"

#include <thread>

#include "io/bind.h"
#include "tests/io/journal/etcd_cluster.h"

namespace starling::order {
namespace {

using namespace std::chrono_literals;
using EtcdClients = test::WithEtcd;

etcd::Request put_key(std::string_view key = "/starling/key") {
  return etcd::Transaction().put(key, "value").request();
}

TEST_F(EtcdClients, AuthenticateByCertificateOrPassword) {
  for (const auto& options : {cluster().client(), cluster().client_with_password()}) {
    EtcdClient client(options);
    const auto stored = client.call(put_key());
    EXPECT_TRUE(stored) << stored.error().text;
    const auto denied = client.call(put_key("/other"));
    ASSERT_FALSE(denied);
    EXPECT_EQ(denied.error().text, "etcd refused the request: etcdserver: permission denied");
  }
}

TEST_F(EtcdClients, ReportWrongPasswordWithoutShowingIt) {
  const auto result = EtcdClient(cluster().client_with_password("hunter2")).call(put_key());
  ASSERT_FALSE(result);
  EXPECT_TRUE(result.error().text.contains("authentication failed")) << result.error().text;
  EXPECT_FALSE(result.error().text.contains("hunter2"));
}

// Setting a password invalidates the user's tokens.
TEST_F(EtcdClients, ReplaceAnInvalidToken) {
  const std::string invalidate = std::string("user passwd starling --interactive=false <<E\n") +
                                 test::EtcdCluster::password + "\nE";
  EtcdClient::Options options = cluster().client_with_password();
  int logins = 0;
  options.servers.resize(1);
  options.password = [&] { return ++logins, test::EtcdCluster::password; };
  EtcdClient client(options);
  ASSERT_TRUE(client.call(put_key()));
  cluster().ctl(invalidate);
  EXPECT_TRUE(client.call(put_key()));
  EXPECT_EQ(logins, 2);

  cluster().ctl(invalidate);
  bool stored = false;
  for (int probes = 0; probes < 100 && !stored; ++probes) {
    client.rotate();
    client.send(put_key(), [&](const etcd::Response&) { stored = true; });
    std::this_thread::sleep_for(250ms);
    client.poll();
  }
  EXPECT_TRUE(stored) << "background requests also replace the token";
  EXPECT_GT(logins, 2);
}

TEST_F(EtcdClients, PreferTheRaftLeaderAndLeaveItWhenItHangs) {
  const std::size_t leader = cluster().leader();
  EtcdClient::Options options = cluster().client();
  std::swap(options.servers[leader], options.servers[2]);
  EtcdClient client(options);
  for (int probes = 0; probes < 500 && client.preferred() != 2; ++probes) {
    client.rotate();
    std::this_thread::sleep_for(10ms);
    client.poll();
  }
  EXPECT_EQ(client.preferred(), 2u);
  cluster().signal(leader, SIGSTOP);
  EXPECT_TRUE(client.call(put_key(), {.timeout = 1min}));
  EXPECT_NE(client.preferred(), 2u);
  cluster().signal(leader, SIGCONT);
}

TEST(EtcdLogins, AreNotRepeatedWhileTheServerIsBusy) {
  const auto server = io::bind_sockets({.bind = {IpAddress::v4(127, 0, 0, 1), 0}}).value();
  EtcdClient client({.servers = {{.host = "127.0.0.1", .port = server.bound.port}},
                     .user = "starling",
                     .password = [] { return "hunter2"; }});
  for (int calls = 0; calls < 2; ++calls) EXPECT_FALSE(client.call(put_key(), {.timeout = 1s}));
  const io::File connection(accept(server.listener.descriptor(), nullptr, nullptr));
  std::string received(1 << 16, 0);
  ASSERT_GT(read(connection.descriptor(), received.data(), received.size()), 0);
  ASSERT_TRUE(received.contains("hunter2"));
  EXPECT_EQ(received.find("hunter2"), received.rfind("hunter2"));
}

TEST_F(EtcdClients, NameEachUnreachableServer) {
  EtcdClient client(
      {.servers = {{.host = "127.0.0.1", .port = 1}, {.host = "127.0.0.1", .port = 2}}});
  EXPECT_EQ(client.call(put_key(), {.timeout = 1s}).error().text,
            "etcd is unavailable: server=127.0.0.1:1 (connection refused) server=127.0.0.1:2 "
            "(connection refused)");
  client.set_interrupted(true);
  EXPECT_FALSE(client.call(put_key(), {.timeout = 1h}));
}

}  // namespace
}  // namespace starling::order
