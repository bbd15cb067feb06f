#include "agent/discovery/remote/member_lookup.h"

#include "tests/agent/api/server_fixture.h"
#include "tests/agent/cells_fixture.h"

namespace starling::agent {
namespace {

TEST_F(LookupTest, DirectoryFiltersTheMemberList) {
  StartedBackend backend;
  for (const char* name : {"web-1", "db-1"})
    backend.mirror.apply({.status = MemberStatus::alive, .name = name});
  serve_body(member_lookups(directory(), backend.service));
  const std::string list = read_all(*look_up_members(client(), {.name = "web.*"}));
  EXPECT_TRUE(list.contains("web-1"));
  EXPECT_FALSE(list.contains("db-1"));
  EXPECT_TRUE(read_all(*look_up_members(client(), {.name = "("})).contains("invalid filter"));
  server.reset();
}

TEST_F(LookupTest, SubscriberNeedsNoDirectoryForItsTag) {
  Directories subscriber(cluster.fleet_node(1));
  EXPECT_FALSE(look_up_members(subscriber, {.tags = {{"svc.db", ".+"}}}));
  EXPECT_TRUE(look_up_members(subscriber, {.tags = {{"svc.db", ".*"}}}));
  EXPECT_TRUE(look_up_members(subscriber, {.tags = {{"svc.web", ".+"}}}));
}

}  // namespace
}  // namespace starling::agent
