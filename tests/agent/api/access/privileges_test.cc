#include "agent/api/access/privileges.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

TEST(Privileges, UnlistedOperationRequiresAdmin) {
  EXPECT_EQ(required_privilege("GET", "/v1/members"), Privilege::read);
  EXPECT_EQ(required_privilege("PUT", "/v1/members"), Privilege::admin);
  EXPECT_EQ(required_privilege("GET", "/v1/unlisted"), Privilege::admin);
  EXPECT_EQ(required_privilege("rpc", "unlisted"), Privilege::admin);
}

}  // namespace
}  // namespace starling::agent
