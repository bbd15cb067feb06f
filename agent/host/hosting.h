// Adds, changes and removes hosted members at run time.
//
// The engine holds their rows. This class keeps their tags, so that single keys can be changed, and
// converts engine results into error messages. A hosted member can represent a process: it fails
// when the process exits and, if it has a pid file, rejoins with the next process. Owned by the
// agent; control thread only. Bounded by the engine's hosted_max.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "agent/base/log/log.h"
#include "agent/config/hosted_members.h"
#include "agent/host/engine_runner.h"
#include "agent/host/process_watch.h"
#include "agent/host/requests.h"

namespace starling::agent {

class Hosting {
 public:
  // Called exactly once, during the call or later. An empty error means success.
  using Done = std::function<void(const Error& error)>;
  struct Options {
    std::string own_name;    // name of the local member
    Endpoint own_advertise;  // default endpoint of hosted members
    std::uint8_t protocol = 5;
  };
  // The caller must already have put the `initial` members in the engine's options, except those
  // with a pid file.
  Hosting(EngineRunner& engine, Log& log, Options options, std::vector<HostedSpec> initial);

  // Completes when the member is alive in the local engine.
  void host(const HostMemberRequest& request, Done done);
  // Completes when the member has left the cluster. Its name can then be reused.
  void unhost(const UnhostMemberRequest& request, Done done);
  // Removes a member that lost a name conflict. No leave is broadcast, because peers would apply it
  // to the winner.
  void abandon(const std::string& name);
  void change_tags(const MemberTagsRequest& request, Done done);

  // Returns true for a hosted member, including one that is leaving.
  bool hosts(std::string_view name) const { return members_.contains(name); }
  // Like hosts(), but also true for a member that is still being added. The engine reports such a
  // member's join before host() completes.
  bool is_hosted_member(std::string_view name) const {
    return hosts(name) || adding_.contains(name);
  }
  std::size_t size() const { return members_.size(); }
  std::vector<std::string> names() const;

 private:
  struct Member {
    Tags tags;
    bool leaving = false;
  };
  void add_member(const HostMemberRequest& request, Done done);
  // Lifecycle of members that represent a process.
  void started(const std::string& name);
  void ended(const std::string& name);
  void fail(const std::string& name);

  EngineRunner& engine_;
  Log& log_;
  Options options_;
  std::map<std::string, Member, std::less<>> members_;
  std::multiset<std::string, std::less<>> adding_;
  std::map<std::string, HostedSpec> applications_;  // members with a pid file, running or not
  ProcessWatch processes_;
};

// Converts `members` to engine options, skipping those with a pid file, which join when their
// process starts. An error names the invalid member.
std::expected<std::vector<HostedMember>, std::string> hosted_options(
    const std::vector<HostedSpec>& members, const Hosting::Options& options);

}  // namespace starling::agent
