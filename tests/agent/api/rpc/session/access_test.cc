#include <set>

#include <gtest/gtest.h>

#include "tests/agent/api/rpc/session/fixture.h"

namespace starling::agent {
namespace {

TEST(RpcSessionAccess, EveryCommandIsClassifiedAndReadersRunOnlyReads) {
  const std::set<std::string_view> reads{
      "handshake", "auth",     "members", "members-filtered", "hosted",  "stream",      "follow",
      "stop",      "topics",   "stats",   "get-coordinate",   "explain", "trace-event", "kv",
      "cells",     "incidents"};
  for (const Operation& row : all_operations()) {
    const std::string_view name = row.rpc;
    if (name.empty()) continue;
    SCOPED_TRACE(name);
    EXPECT_EQ(row.privilege != Privilege::admin, reads.contains(name));
    if (reads.contains(name)) continue;
    for (const bool read_only : {false, true}) {
      RpcSessionFixture f;
      f.access = {.tokens = {.admin = "a", .reader = "r"}, .read_only = read_only};
      f.greet();
      f.request("auth", AuthRequest{read_only ? "a" : "r"});
      EXPECT_TRUE(f.send(request_bytes(std::string(name), 9, EventRequest{}))
                      .starts_with(header(permission_error(read_only), 9)));
      EXPECT_FALSE(f.events_pending() || f.node.is_leaving());
    }
  }
}

TEST(RpcSessionAccess, ReaderCannotUseWritingVariants) {
  RpcSessionFixture f;
  f.access.read_only = true;
  f.greet();
  const std::string denied = header(permission_error(true), 9) + "\x80";
  for (const char* const operation : {"set", "delete", "unlisted"}) {
    EXPECT_EQ(f.request("kv", KvRequest{.operation = operation, .key = "k"}), denied);
  }
  EXPECT_EQ(f.request("topics", TopicsRequest{.skip = ""}), denied);
  EXPECT_TRUE(f.request("topics", TopicsRequest{}).starts_with(header("", 9)));
  EXPECT_NE(f.request("kv", KvRequest{.operation = "get", .key = "k"}), denied);
}

TEST(RpcSessionAccess, SecondTokenDoesNotHideRevocationOfTheFirst) {
  RpcSessionFixture f;
  f.access.tokens = {.admin = "a", .reader = "r"};
  f.greet();
  f.request("auth", AuthRequest{"a"});
  f.request("auth", AuthRequest{"r"});
  EXPECT_FALSE(f.session->revoked());
  f.access.tokens.admin = "b";
  EXPECT_TRUE(f.session->revoked());
}

}  // namespace
}  // namespace starling::agent
