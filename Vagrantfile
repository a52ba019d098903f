# Three machines that are one cluster, and more for those who want them: `vagrant up [node4|edge1|edge2|lb]`.
# deploy/vagrant/README.md has a tour, and what to do when something fails. What may differ from host to host is a variable:
box = ENV["DUNLIN_BOX"]                                      # any Debian 12
box_url = ENV["DUNLIN_BOX_URL"]                              # where to get the box, if it is not installed
memory = ENV.fetch("DUNLIN_MEMORY", "512").to_i              # MB of each machine
timeout = ENV.fetch("DUNLIN_TIMEOUT", "300").to_i            # seconds that one may take to boot
sync = ENV.fetch("DUNLIN_SYNC", "rsync")                     # how folders get there; a Windows host may lack rsync
packages = ENV.fetch("DUNLIN_PACKAGES", "build/package")     # .deb files to install

# Syncs a file of the host, and its name.
make_durable = lambda do |path|
  File.open(path, "a", &:fsync)
  File.open(File.dirname(path), &:fsync)
rescue Errno::EACCES, Errno::EINVAL, Errno::EISDIR
  nil # Windows and some shared folders cannot sync a directory.
end

# One key for all machines, made with the first command, and kept where Vagrant keeps its own things.
key_file = File.expand_path("cluster.key", File.expand_path(ENV.fetch("VAGRANT_DOTFILE_PATH", ".vagrant"), __dir__))
unless File.size?(key_file)
  require "fileutils"
  require "securerandom"
  FileUtils.mkdir_p(File.dirname(key_file))
  FileUtils.rm_f(key_file) # a power cut may have left an empty one
  File.write(key_file, SecureRandom.hex(32), perm: 0o600)
  make_durable.call(key_file)
end

# Vagrant itself may be an emulated amd64 program on a Mac or on Windows, so Ruby's own platform does not count.
require "etc"
processor = [*Etc.uname.values_at(:machine, :version), ENV["PROCESSOR_IDENTIFIER"]].join(" ")
architecture = processor.match?(/aarch64|arm64|armv8/i) ? "arm64" : "amd64"
box_file = ->(provider) { File.expand_path("build/box/dunlin-debian12-#{architecture}.#{provider}.box", __dir__) }

# Debian's box is used where it is installed. It is never downloaded, because its only source is HashiCorp's registry.
has_debian_box = lambda do |provider|
  Dir.glob("boxes/debian-VAGRANTSLASH-bookworm64/**/#{provider}/metadata.json", base: Vagrant.user_data_path).any?
end

Vagrant.configure("2") do |config|
  config.vm.box = box || "debian/bookworm64"
  config.vm.box_url = box_url if box_url
  config.vm.box_check_update = false unless box
  config.vm.boot_timeout = timeout
  # Even with --force, vagrant-libvirt first asks the machine to shut down, and waits this long before it cuts the power.
  config.vm.graceful_halt_timeout = 0 if ARGV.include?("halt") && (ARGV & %w[-f --force]).any?
  config.ssh.connect_timeout = 60 if timeout > 300 # A machine that boots slowly is also slow to accept a login.
  config.vm.synced_folder ".", "/vagrant", type: sync, rsync__exclude: [".git/", "/build/", "node_modules/"]
  config.vm.synced_folder packages, "/packages", type: sync, create: true
  %w[virtualbox libvirt].each do |name|
    config.vm.provider(name) do |provider, override|
      provider.memory = memory
      provider.cpus = 1
      next if box || has_debian_box.call(name)
      override.vm.box = "dunlin-debian12"
      override.vm.box_url = box_file.call(name) if !box_url && File.file?(box_file.call(name))
    end
  end

  # Only a new machine needs a box, so all other commands work without one.
  config.trigger.before :up do |trigger|
    trigger.ruby do |_, machine|
      next if box || machine.id || machine.box || machine.config.vm.box_url
      raise Class.new(Vagrant::Errors::VagrantError) { error_message(<<~TEXT) }
        There is no box for #{machine.provider_name} on #{architecture}. Make it, and run `vagrant up` again:
          on Debian:  sudo scripts/box
          elsewhere:  docker run --rm -v "${PWD}:/src" debian:12 bash /src/scripts/box
        That makes boxes for libvirt and VirtualBox. For a release's box, set DUNLIN_BOX_URL to its path.
        For another box of Debian 12, set DUNLIN_BOX.
      TEXT
    end
  end

  # The addresses are those in deploy/vagrant.
  { "node1" => 11, "node2" => 12, "node3" => 13, "node4" => 24,
    "edge1" => 31, "edge2" => 32, "lb" => 10 }.each do |name, number|
    config.vm.define(name, autostart: %w[node1 node2 node3].include?(name)) do |machine|
      machine.vm.hostname = name
      machine.vm.network "private_network", ip: "192.168.56.#{number}", libvirt__dhcp_enabled: false
      machine.vm.provision "shell", path: "deploy/vagrant/provision.sh", env: { "CLUSTER_KEY" => File.read(key_file) }
      # Vagrant writes the network's configuration again at every start, and does not sync it.
      machine.vm.provision "shell", inline: "sync", run: "always"
    end
  end

  # If node1 had to build the package, the host gets it, and the other machines need not build it again.
  config.trigger.after :up do |trigger|
    trigger.only_on = "node1"
    trigger.ruby do |_, machine|
      folder = File.expand_path(packages, __dir__)
      next unless Dir.glob("#{folder}/dunlin_*.deb").empty?
      machine.communicate.execute("ls /packages/dunlin_*.deb") do |_, path|
        machine.communicate.download(path.strip, folder)
      end
      Dir.glob("#{folder}/dunlin_*.deb").each(&make_durable)
    end
  end
end
