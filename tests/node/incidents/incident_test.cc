#include "node/incidents/incident.h"

#include <gtest/gtest.h>

namespace starling::incidents {
namespace {

TEST(Incident, ManyOfOneKindBecomeOneAfterTheWorst) {
  std::vector<Incident> all;
  for (int host = 0; host < 40; ++host)
    all.emplace_back(make_incident(Kind::host_down, std::to_string(host), "")).affected = 2;
  all.push_back(make_incident(Kind::rack_down, "r1", ""));
  combine(all);
  ASSERT_EQ(all.size(), 2u);
  EXPECT_EQ(all[0].summary, "Rack r1 is down");
  EXPECT_EQ(all[1].subject, many_subjects);
  EXPECT_EQ(all[1].affected, 80u);
}

TEST(Incident, JsonReplacesInvalidText) {
  EXPECT_TRUE(
      json_of(make_incident(Kind::host_down, "\xff\"", "")).contains("\"subject\":\"\uFFFD\\\"\""));
}

}  // namespace
}  // namespace starling::incidents
