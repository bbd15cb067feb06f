#include "agent/handlers/filter.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

std::vector<EventScript> parsed_scripts(std::string_view text) {
  auto parsed = parse_event_script(text);
  EXPECT_TRUE(parsed) << parsed.error();
  return parsed ? *parsed : std::vector<EventScript>{};
}

TEST(EventScript, WithoutFilterRunsForEverything) {
  EXPECT_EQ(parsed_scripts("./run.sh"), (std::vector<EventScript>{{{"*", ""}, "./run.sh"}}));
  EXPECT_EQ(parsed_scripts("=./run.sh"), (std::vector<EventScript>{{{"*", ""}, "./run.sh"}}));
  EXPECT_EQ(parsed_scripts(""), (std::vector<EventScript>{{{"*", ""}, ""}}));
}

TEST(EventScript, SplitsAtTheFirstEqualsSign) {
  EXPECT_EQ(parsed_scripts("user:a=b=c d"), (std::vector<EventScript>{{{"user", "a"}, "b=c d"}}));
  // As in Serf, a bare command that contains '=' is parsed as a filter.
  EXPECT_EQ(parse_event_script("A=1 ./run.sh").error(),
            "Invalid event script: Event 'A' invoking '1 ./run.sh'");
}

TEST(EventScript, EveryFilterIsItsOwnScript) {
  EXPECT_EQ(parsed_scripts("member-join,member-reap,query:q,user:,*=x"),
            (std::vector<EventScript>{{{"member-join", ""}, "x"},
                                      {{"member-reap", ""}, "x"},
                                      {{"query", "q"}, "x"},
                                      {{"user", ""}, "x"},
                                      {{"*", ""}, "x"}}));
}

TEST(EventScript, RejectsUnknownKindsAndDoesNotTrim) {
  EXPECT_EQ(parse_event_script("nope=cmd").error(),
            "Invalid event script: Event 'nope' invoking 'cmd'");
  EXPECT_EQ(parse_event_script("user, query=cmd").error(),
            "Invalid event script: Event ' query' invoking 'cmd'");
  EXPECT_EQ(parse_event_script("user,=cmd").error(),
            "Invalid event script: Event '' invoking 'cmd'");
  EXPECT_EQ(parse_event_script("member-join:x=cmd").error(),
            "Invalid event script: Event 'member-join:x' invoking 'cmd'");
}

TEST(EventScript, MemberEventsCanHaveADelay) {
  using namespace std::chrono_literals;
  EXPECT_EQ(parsed_scripts("member-failed+30s,member-join=a+b"),
            (std::vector<EventScript>{{{"member-failed", "", 30s}, "a+b"},
                                      {{"member-join", ""}, "a+b"}}));
  EXPECT_EQ(parsed_scripts("user:a+b=x"), (std::vector<EventScript>{{{"user", "a+b"}, "x"}}));
  const std::string only = ": only member events can have a delay, e.g. member-failed+30s";
  for (const std::string event :
       {"user+30s", "query+30s", "*+30s", "ordered+1s", "query+5s:load"}) {
    EXPECT_EQ(parse_event_script(event + "=cmd").error(),
              "Invalid event script: Event '" + event + "' invoking 'cmd'" + only);
  }
  EXPECT_EQ(parse_event_script("member-left+30s=cmd").error(),
            "Invalid event script: Event 'member-left' invoking 'cmd'");
  EXPECT_EQ(parse_event_script("member-failed+30=cmd").error(),
            "Invalid event script: Event 'member-failed+30' invoking 'cmd': time: missing unit in "
            "duration \"30\"");
  for (const std::string event : {"member-failed+0s", "member-failed+-1s"}) {
    EXPECT_EQ(
        parse_event_script(event + "=cmd").error(),
        "Invalid event script: Event '" + event + "' invoking 'cmd': delay must be greater than 0");
  }

  HandlerEvent failed;
  failed.change = MemberEventKind::failed;
  const EventFilter at_once{"member-failed", ""}, later{"member-failed", "", 30s}, any{"*", ""};
  EXPECT_TRUE(at_once.matches(failed) && any.matches(failed));
  EXPECT_FALSE(later.matches(failed));
  failed.delay = 30s;
  EXPECT_TRUE(later.matches(failed));
  EXPECT_FALSE(at_once.matches(failed) || any.matches(failed));
}

TEST(EventFilter, MatchesByKindAndName) {
  const EventFilter any{"*", ""}, user{"user", ""}, deploy{"user", "deploy"}, load{"query", "load"};
  const auto event = [](HandlerEvent::Kind kind, std::string name) {
    HandlerEvent made;
    made.kind = kind;
    made.name = std::move(name);
    return made;
  };
  constexpr HandlerEvent::Kind member = HandlerEvent::Kind::member,
                               query = HandlerEvent::Kind::query;
  EXPECT_TRUE(any.matches(event(member, "")));
  EXPECT_TRUE(any.matches(event(query, "x")));
  EXPECT_TRUE(user.matches(event(HandlerEvent::Kind::user, "x")));
  EXPECT_FALSE(user.matches(event(query, "x")));
  EXPECT_TRUE(deploy.matches(event(HandlerEvent::Kind::user, "deploy")));
  EXPECT_FALSE(deploy.matches(event(HandlerEvent::Kind::user, "deploy2")));
  EXPECT_FALSE(deploy.matches(event(query, "deploy")));
  EXPECT_TRUE(load.matches(event(query, "load")));

  const EventFilter ordered = parse_event_filters("ordered").front();
  const EventFilter web = parse_event_filters("ordered:web").front();
  HandlerEvent positioned = event(HandlerEvent::Kind::user, "deploy");
  EXPECT_FALSE(ordered.matches(positioned)) << "the event is not ordered";
  positioned.position = EventPosition{.topic = "web"};
  for (const EventFilter& filter : {ordered, web, any, user, deploy}) {
    EXPECT_TRUE(filter.matches(positioned)) << filter.kind << filter.name;
  }
  HandlerEvent lost = event(HandlerEvent::Kind::gap, "");
  lost.position = EventPosition{.topic = "db"};
  EXPECT_TRUE(ordered.matches(lost));
  for (const EventFilter& filter : {web, any, user}) {
    EXPECT_FALSE(filter.matches(lost)) << filter.kind << filter.name;
  }
  // The plain event was delivered before its position was known.
  positioned.position->already_delivered = true;
  EXPECT_TRUE(ordered.matches(positioned) && web.matches(positioned));
  EXPECT_FALSE(user.matches(positioned) || any.matches(positioned) || deploy.matches(positioned));
  positioned.position->already_delivered = false;
  const EventFilter optimistic = parse_event_filters("optimistic:web").front();
  EXPECT_FALSE(optimistic.matches(positioned));
  positioned.kind = HandlerEvent::Kind::tentative;
  EXPECT_TRUE(optimistic.matches(positioned));
  for (const EventFilter& filter : {ordered, web, any, user, deploy}) {
    EXPECT_FALSE(filter.matches(positioned)) << filter.kind << filter.name;
  }
}

TEST(EventScript, OptimisticFilterTakesAnOptionalTopic) {
  const std::vector<EventScript> expected{{{"optimistic", "web"}, "x"}, {{"optimistic", ""}, "x"}};
  EXPECT_EQ(parsed_scripts("optimistic:web,optimistic=x"), expected);
}

TEST(EventFilter, ListsAreSplitAtCommas) {
  EXPECT_EQ(parse_event_filters(""), (std::vector<EventFilter>{{"*", ""}}));
  EXPECT_EQ(parse_event_filters("user:a:b,query"),
            (std::vector<EventFilter>{{"user", "a:b"}, {"query", ""}}));
  EXPECT_FALSE(parse_event_filters("bad")[0].valid());
}

}  // namespace
}  // namespace starling::agent
