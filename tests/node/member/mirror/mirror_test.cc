#include "node/member/mirror/mirror.h"

#include <map>
#include <random>

#include <gtest/gtest.h>

#include "tests/node/member/member_event.h"

namespace starling::member {
namespace {

using namespace std::string_view_literals;

std::string names_listed(MembersMirror::Listing listing) {
  std::string text;
  while (listing.left() > 0) text += (text.empty() ? "" : " ") + std::string(listing.next().name);
  return text;
}

std::string numbered(std::size_t number) {
  return "member-with-a-long-name-" + std::to_string(number);
}

TEST(MembersMirror, SearchVisitsOnlyTheMatchingRowsFromItsStart) {
  MembersMirror mirror;
  std::mt19937 random(1);
  for (int step = 0; step < 2'000; ++step) {
    const std::string name = numbered(random() % 200);
    events::Member event = random() % 4 == 0 ? reaped(name) : joined(name);
    event.status = static_cast<MemberStatus>(random() % 5);
    event.versions.abilities = static_cast<std::uint8_t>(random());
    mirror.apply(event);
    const std::uint64_t start = random();
    std::vector<std::string_view> expected, found;
    for (std::uint32_t i = 0; i < mirror.rows(); ++i) {
      MembersMirror::Walk walk(static_cast<std::uint32_t>((start + i) % mirror.rows()));
      mirror.visit_more(walk, 1, [&](const MemberView& row) {
        if (is_live_status(row.status) && (row.versions.abilities & 0x81) == 1)
          expected.push_back(row.name);
      });
    }
    mirror.any_of({{MemberStatus::alive, MemberStatus::leaving}, 1, 0x80, start},
                  [&](const MemberView& row) {
                    found.push_back(row.name);
                    return false;
                  });
    ASSERT_EQ(found, expected);
  }
}

TEST(MembersMirror, AddsUpdatesAndRemovesRows) {
  MembersMirror mirror;
  mirror.apply(joined("a"));
  auto found = mirror.find("a");
  ASSERT_TRUE(found);
  EXPECT_EQ(found->status, MemberStatus::alive);
  EXPECT_EQ(decode_tags(found->tags), (Tags{{"role", "web"}}));
  EXPECT_EQ(found->endpoint.port, 7946);
  mirror.apply(member_event("a", MemberStatus::leaving, std::nullopt));
  EXPECT_EQ(mirror.find("a")->status, MemberStatus::leaving);
  mirror.apply(member_event("b", MemberStatus::failed, MemberEventKind::failed));
  EXPECT_EQ(mirror.size(), 2U);
  EXPECT_EQ(mirror.name_of(hash_name("b")), "b");
  EXPECT_EQ(mirror.name_of(hash_name("a")), "a");
  mirror.apply(reaped("a"));
  EXPECT_FALSE(mirror.find("a"));
  EXPECT_EQ(mirror.name_of(hash_name("a")), "");
  mirror.apply(reaped("unknown"));
  EXPECT_EQ(mirror.size(), 1U);
}

TEST(MembersMirror, ReportsChangesWithRowIndex) {
  MembersMirror mirror;
  mirror.apply(joined("a"));
  std::string reported;
  {
    const CallbackHandle handle = mirror.changes().add([&](const MembersMirror::Change& change) {
      reported += std::string(change.event.name) + std::to_string(change.row) +
                  (mirror.row_of(change.event.name) ? " " : "- ");
    });
    mirror.apply(joined("b"));
    mirror.apply(member_event("a", MemberStatus::failed, MemberEventKind::failed));
    mirror.apply(reaped("a"));
    mirror.apply(reaped("unknown"));
    mirror.apply(joined("c"));
  }
  mirror.apply(joined("d"));
  EXPECT_EQ(reported, "b1 a0 a0- c0 ");
}

TEST(MembersMirror, BareMetadataBecomesRoleTag) {
  events::Member event = joined("a");
  event.meta = as_bytes("db"sv);
  EXPECT_EQ(member_of(event).tags, (Tags{{"role", "db"}}));
}

TEST(MembersMirror, VisitsMembersInBatches) {
  MembersMirror mirror;
  for (std::size_t i = 0; i < 1000; ++i) mirror.apply(joined(numbered(i)));
  for (std::size_t i = 0; i < 1000; i += 3) mirror.apply(reaped(numbered(i)));
  MembersMirror::Walk walk;
  std::map<std::string, int> seen;
  std::size_t batches = 1;
  const auto visit = [&](std::size_t rows) {
    std::size_t visited = 0;
    const bool more = mirror.visit_more(walk, rows, [&](const MemberView& member) {
      ++seen[std::string(member.name)];
      ++visited;
    });
    EXPECT_LE(visited, rows);
    return more;
  };
  while (visit(64)) {
    // Members are reaped and added between batches, and new members reuse the freed rows.
    mirror.apply(reaped(numbered(3 * batches + 1)));
    mirror.apply(joined("new-" + std::to_string(batches++)));
  }
  EXPECT_EQ(batches, 16U);
  for (std::size_t i = 0; i < 1000; ++i) {
    const bool stayed = i % 3 == 2 || (i % 3 == 1 && i > 3 * batches);
    EXPECT_GE(seen[numbered(i)], stayed ? 1 : 0) << i;
    EXPECT_LE(seen[numbered(i)], 1) << i;
  }
  EXPECT_FALSE(visit(64)) << "the scan has ended";
  MembersMirror empty;
  MembersMirror::Walk nothing;
  EXPECT_FALSE(empty.visit_more(nothing, 1, [](const MemberView&) { ADD_FAILURE(); }));
}

TEST(MembersMirror, EqualTagsAreShared) {
  MembersMirror mirror;
  for (std::size_t i = 0; i < 100; ++i) mirror.apply(joined(numbered(i)));
  EXPECT_EQ(mirror.tag_sets(), 1U);
  const std::string name = numbered(3);
  events::Member event = joined(name);
  event.meta = as_bytes("db"sv);
  mirror.apply(event);
  EXPECT_EQ(mirror.tag_sets(), 2U);
  mirror.apply(joined(numbered(3)));
  EXPECT_EQ(mirror.tag_sets(), 1U);
  for (std::size_t i = 0; i < 100; ++i) mirror.apply(reaped(numbered(i)));
  EXPECT_EQ(mirror.tag_sets(), 0U);
}

// Compares with std::map under enough churn to fill, empty and grow the index.
TEST(MembersMirror, AgreesWithAMap) {
  MembersMirror mirror;
  std::map<std::string, MemberStatus> expected;
  std::mt19937 random(7);
  for (int step = 0; step < 20'000; ++step) {
    const std::string name = numbered(random() % 700);
    if (random() % 5 < 2) {
      mirror.apply(reaped(name));
      expected.erase(name);
    } else {
      const auto status = static_cast<MemberStatus>(1 + random() % 4);
      mirror.apply(member_event(name, status, std::nullopt));
      expected[name] = status;
    }
    ASSERT_EQ(mirror.size(), expected.size());
    if (step % 500 != 0) continue;
    for (std::size_t i = 0; i < 700; ++i) {
      const auto found = mirror.find(numbered(i));
      const auto match = expected.find(numbered(i));
      ASSERT_EQ(found.has_value(), match != expected.end());
      if (!found) continue;
      EXPECT_EQ(found->status, match->second);
    }
    MembersMirror::Listing listing = mirror.list();
    ASSERT_EQ(listing.size(), expected.size());
    for (const auto& [match, status] : expected) {
      const MemberView view = listing.next();
      EXPECT_EQ(view.name, match);
      EXPECT_EQ(view.status, status);
    }
  }
}

TEST(MembersMirror, ListsMembersMatchingPredicate) {
  MembersMirror mirror;
  for (const char* name : {"c", "a", "d", "b"}) mirror.apply(joined(name));
  EXPECT_EQ(names_listed(mirror.list()), "a b c d");
  EXPECT_EQ(names_listed(mirror.list([](const MemberView& member) { return member.name > "b"; })),
            "c d");
}

// Each member appears once, with its name and status at opening time and its latest tags.
TEST(MembersMirrorListing, KeepsMembershipAndStatusOfOpeningTime) {
  MembersMirror mirror;
  for (const char* name : {"a", "b", "c", "d"}) mirror.apply(joined(name));
  MembersMirror::Listing listing = mirror.list();
  EXPECT_EQ(listing.next().name, "a");
  mirror.apply(reaped("a"));
  mirror.apply(reaped("b"));
  mirror.apply(joined("e"));
  mirror.apply(joined("b"));
  events::Member failed = member_event("c", MemberStatus::failed, MemberEventKind::failed);
  failed.meta = as_bytes("db"sv);
  mirror.apply(failed);
  EXPECT_EQ(listing.next().name, "b");
  const MemberView c = listing.next();
  EXPECT_EQ(c.name, "c");
  EXPECT_EQ(c.status, MemberStatus::alive);
  EXPECT_EQ(decode_tags(c.tags), (Tags{{"role", "db"}}));
  EXPECT_EQ(listing.next().name, "d");
  EXPECT_EQ(listing.left(), 0U);
  EXPECT_EQ(names_listed(mirror.list()), "b c d e");
}

TEST(MembersMirrorListing, SelectsInBatches) {
  MembersMirror mirror;
  // The list exceeds sorted_max, but the selection does not.
  for (std::size_t i = 0; i < MembersMirror::sorted_max + 1000; ++i)
    mirror.apply(joined(numbered(i)));
  MembersMirror::Listing listing = mirror.list();
  std::size_t batches = 0, examined = 0;
  const auto match = [&](const MemberView& member) {
    ++examined;
    return member.name.ends_with("77");
  };
  for (bool more = true; more; ++batches) {
    const std::size_t before = examined;
    more = listing.select(match, [&] { return examined == before + 1000; });
    // A member that changes or is reaped meanwhile is selected by its state at opening time.
    mirror.apply(reaped(numbered(batches * 100 + 77)));
  }
  EXPECT_GT(batches, 10U);
  EXPECT_EQ(examined, MembersMirror::sorted_max + 1000);
  std::vector<std::string> selected;
  while (listing.left() > 0) selected.emplace_back(listing.next().name);
  EXPECT_EQ(selected.size(), (MembersMirror::sorted_max + 1000 + 22) / 100);
  EXPECT_TRUE(std::ranges::is_sorted(selected));
}

TEST(MembersMirrorListing, FreesReapedRowsWhenLastListingCloses) {
  MembersMirror mirror;
  events::Member event = joined("a");
  event.meta = as_bytes("db"sv);
  mirror.apply(event);
  mirror.apply(joined("b"));
  {
    MembersMirror::Listing first = mirror.list();
    MembersMirror::Listing second = mirror.list();
    mirror.apply(reaped("a"));
    MembersMirror::Listing moved = std::move(first);
    EXPECT_EQ(moved.next().name, "a");
    EXPECT_EQ(mirror.tag_sets(), 2U);
    moved = mirror.list();
    EXPECT_EQ(mirror.tag_sets(), 2U) << "the second listing still references the row";
    EXPECT_EQ(second.next().name, "a");
  }
  EXPECT_EQ(mirror.tag_sets(), 1U);
}

// A stalled reader cannot make the mirror grow without bound.
TEST(MembersMirrorListing, IsLostAfterTooManyReaps) {
  MembersMirror mirror;
  mirror.apply(joined("stays"));
  MembersMirror::Listing stale = mirror.list();
  std::size_t reaps = 0;
  for (; !stale.lost() && reaps < 10'000; ++reaps) {
    mirror.apply(joined(numbered(reaps)));
    mirror.apply(reaped(numbered(reaps)));
  }
  EXPECT_EQ(reaps, 1025U);
  MembersMirror::Listing fresh = mirror.list();
  EXPECT_FALSE(fresh.lost());
  mirror.apply(reaped("stays"));
  stale = mirror.list();  // closing the lost listing must not free the fresh listing's row
  EXPECT_EQ(names_listed(std::move(fresh)), "stays");
}

}  // namespace
}  // namespace starling::member
