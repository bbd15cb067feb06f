#include "io/journal/grpc_connection.h"

#include "tests/io/journal/etcd_cluster.h"

namespace starling::order {
namespace {

class GrpcConnections : public test::WithEtcd {
 protected:
  void SetUp() override {
    WithEtcd::SetUp();
    if (IsSkipped()) return;
    server = cluster().client().servers[0];
    tls = cluster().client().tls;
  }
  GrpcConnection::Reply ask(std::string_view path = etcd::status().method) const {
    GrpcConnection connection(server, tls);
    std::optional<GrpcConnection::Reply> reply;
    connection.send({.path = path, .message = etcd::status().message},
                    [&](GrpcConnection::Reply got) { reply = std::move(got); });
    while (!reply) {
      pollfd wanted = connection.wanted();
      connection.drive(poll(&wanted, 1, 100) > 0);
    }
    return *reply;
  }
  ServerUrl server;
  TlsFiles tls;
};

TEST_F(GrpcConnections, ReturnMessageOrStatus) {
  EXPECT_NE(etcd::decode_response(ask().message).value().member, 0);
  EXPECT_EQ(ask("/no.Such/Method").code, GrpcConnection::Code{12});
}

TEST_F(GrpcConnections, RefuseServerOfAnUnknownAuthority) {
  tls.authorities = "";
  EXPECT_TRUE(ask().error.starts_with("invalid server certificate")) << ask().error;
}

TEST_F(GrpcConnections, RefuseCertificateForAnotherName) {
  // The resolver accepts the address as one number, which the certificate does not list.
  server.host = std::to_string(ntohl(inet_addr(server.host.c_str())));
  EXPECT_EQ(ask().error, "invalid server certificate: hostname mismatch");
}

TEST_F(GrpcConnections, FailWithoutAClientCertificate) {
  tls.key = cluster().file("root.key");
  EXPECT_TRUE(ask().error.starts_with("cannot load the client certificate"));
  tls.certificate = "";
  EXPECT_EQ(ask().code, GrpcConnection::Code::unavailable);
}

TEST_F(GrpcConnections, ReportRefusedConnection) {
  server.port = 1;
  EXPECT_EQ(ask().error, "connection refused");
}

}  // namespace
}  // namespace starling::order
