"""csi_cases.py CASE...: drive veristore-csi over its sockets, against the cluster of lib_csi.sh."""
import contextlib
import ctypes
import errno
import fcntl
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import grpc

import csi_client
from csi_driver import (MIB, T, Controller, Node, admin, capability, children, fails, read, refused, running,
                        wait_for, write)

SYS_PIDFD_GETFD = 438
BLOCK = {'block': {}, 'access_mode': {'mode': 'SINGLE_NODE_WRITER'}}


def in_parallel(function, arguments):
    with ThreadPoolExecutor(8) as pool:
        return list(pool.map(function, arguments))


def member(number):
    return int(read(f'{T}/d{number}/veristore.pid').split()[0])


def protocol():
    assert controller('GetPluginInfo')['name'] == 'csi.veristore'
    assert node.plugin('NodeGetInfo')['node_id'] == 'n1'
    assert csi_client.call(node.registration, 'GetInfo') == {
        'type': 'CSIPlugin', 'name': 'csi.veristore', 'endpoint': node.plugin.socket, 'supported_versions': ['1.0.0']}
    with refused('UNIMPLEMENTED'):
        controller('NodeGetInfo')
    with refused('RESOURCE_EXHAUSTED'):
        controller('DeleteVolume', id='x' * MIB)
    with refused('INVALID_ARGUMENT', 'NUL'):
        controller('DeleteVolume', id='a\0b')
    with refused('INVALID_ARGUMENT', "'größe 100%\n'"):
        controller.create('a', parameters=[{'key': 'größe 100%\n'}])
    with socket.socket(socket.AF_UNIX) as silent, socket.socket(socket.AF_UNIX) as wrong:
        silent.connect(controller.socket)
        wrong.connect(controller.socket)
        wrong.sendall(b'GET / HTTP/1.1\r\nHost: localhost\r\n\r\n')
        assert controller('Probe')['ready']['value']

    with refused('UNAVAILABLE'):
        csi_client.call(node.registration, 'NotifyRegistrationStatus', error='the name is taken')
    assert node.plugin.parent.wait(120) == 1 and 'the name is taken' in read(node.plugin.log)
    node.plugin.start()


def slow_calls():
    """While calls wait for a stopped member, others on their connection are answered."""
    os.kill(member(1), signal.SIGSTOP)
    with csi_client.connect(controller.socket) as channel, ThreadPoolExecutor() as pool:
        waiting = pool.submit(csi_client.call_on, channel, 'DeleteVolume', id='slow')
        with refused('DEADLINE_EXCEEDED'):
            csi_client.call_on(channel, 'ListVolumes', timeout=0.2)
        assert csi_client.call_on(channel, 'Probe')['ready']['value']
        with refused('INVALID_ARGUMENT'):
            csi_client.call_on(channel, 'CreateVolume')
        assert not waiting.done()
        os.kill(member(1), signal.SIGCONT)
        waiting.result()


def volumes():
    names = ['pvc-1', '../ü/' + 'x' * 120, '.hidden']
    made = in_parallel(controller.create, names * 3)
    ids = [v['volume_id'] for v in made[:3]]
    assert made == made[:3] * 3 and ids[0] == 'pvc-1' and len(set(ids)) == 3
    assert controller.create('pvc-1', MIB) == made[0], 'a larger volume satisfies the request'
    for code, fields in [('ALREADY_EXISTS', {'size': 65 * MIB}),
                         ('ALREADY_EXISTS', {'parameters': [{'key': 'maxFiles', 'value': '5k'}]}),
                         ('ALREADY_EXISTS', {'volume_content_source': {'volume': {'id': ids[1]}}}),
                         ('OUT_OF_RANGE', {'capacity_range': {'limit_bytes': 1000}}),
                         ('OUT_OF_RANGE', {'size': 1 << 62}),
                         ('INVALID_ARGUMENT', {'size': -1}),
                         ('INVALID_ARGUMENT', {'parameters': [{'key': 'maxFiles', 'value': 'many'}]}),
                         ('INVALID_ARGUMENT', {'volume_capabilities': [capability(), BLOCK]}),
                         ('INVALID_ARGUMENT', {'volume_capabilities': [capability(flags=[f'log={T}/log'])]})]:
        with refused(code):
            controller.create('pvc-1', **fields)

    with refused('OUT_OF_RANGE', 'larger than the whole store'):
        controller.create('huge', 1 << 59)
    with refused('OUT_OF_RANGE', 'larger than the whole store'):
        controller('ControllerExpandVolume', volume_id='pvc-1', capacity_range={'required_bytes': 1 << 59})

    first = controller('ListVolumes', max_entries=2)
    controller('DeleteVolume', id=first['entries'][1]['volume']['volume_id'])
    rest = controller('ListVolumes', max_entries=2, starting_token=first['next_token'])
    assert [e['volume']['volume_id'] for e in first['entries'] + rest['entries']] == sorted(ids)
    assert not rest['next_token']
    with refused('ABORTED'):
        controller('ListVolumes', starting_token='7')

    for wanted, answer in ((capability(), 'confirmed'), (BLOCK, 'message')):
        verdict = controller('ValidateVolumeCapabilities', volume_id='pvc-1', volume_capabilities=[wanted])
        assert [name for name in verdict if verdict[name]] == [answer]
    assert int(controller('GetCapacity')['available_capacity']) > 0
    assert controller('GetCapacity', volume_capabilities=[BLOCK])['available_capacity'] == '0'
    for volume in ids * 2 + ['not/a volume']:
        controller('DeleteVolume', id=volume)
    assert not controller('ListVolumes')['entries']
    with refused('PERMISSION_DENIED'):
        Controller('client-node').create('a')


def publishing():
    subprocess.check_call(['veristore', 'veristore://', f'{T}/mnt', '-o', f'identity={T}/client-node.identity'])
    os.chown(f'{T}/mnt', 7000, 7000)
    subprocess.check_call(['umount', f'{T}/mnt'])
    controller.create('a', parameters=[{'key': 'maxFiles', 'value': '5k'}])
    with refused('NOT_FOUND'):
        node.stage('missing')
    with refused('FAILED_PRECONDITION', 'not staged'):
        node.publish('a', 'early')
    with refused('FAILED_PRECONDITION', 'identity'):
        node.stage('a', flags=[f'noatime,identity={T}/node-1.identity'])
    assert not node.mounts() and not os.listdir(f'{node.state}/volumes')

    flags = ['durability=fsync', 'noexec']
    in_parallel(lambda _: node.stage('a', flags=flags), range(3))
    assert 'durability=fsync' in read(f'/proc/{node.worker("a")}/cmdline')
    with refused('ALREADY_EXISTS'):
        node.stage('a')
    with refused('FAILED_PRECONDITION', 'other mount options'):
        node.publish('a', 'one')
    one, two = in_parallel(lambda pod: node.publish('a', pod, flags=flags), ['one', 'two'] * 3)[:2]
    readers = [node.publish('a', 'flag', readonly=True, flags=flags),
               node.publish('a', 'mode', mode='MULTI_NODE_READER_ONLY', flags=flags)]
    assert len(node.mounts()) == 1 + 2 * 4 and os.statvfs(one).f_flag & os.ST_NOEXEC
    assert (os.stat(one).st_uid, os.stat(one).st_gid, os.stat(one).st_mode) == (0, 0, 0o40755)
    assert not os.listdir(one), 'a database wants an empty directory'
    write(f'{one}/file', 'x' * MIB)
    for target in [two] + readers:
        assert read(f'{target}/file') == 'x' * MIB
    for target in readers:
        with fails(errno.EROFS):
            write(f'{target}/new', '')
    with refused('ALREADY_EXISTS'):
        node.publish('a', 'one', readonly=True, flags=flags)
    with refused('FAILED_PRECONDITION', 'one target'):
        node.publish('a', 'alone', mode='SINGLE_NODE_SINGLE_WRITER', flags=flags)
    with refused('FAILED_PRECONDITION', 'still published'):
        node.unstage('a')

    # What kubelet does for fsGroup and subPath.
    os.chown(one, -1, 2000)
    os.chmod(one, 0o2775)
    os.mkdir(f'{one}/sub')
    os.chmod(f'{one}/sub', 0o2775)
    subprocess.check_call(['setpriv', '--reuid=1000', '--regid=1000', '--groups=2000', 'touch', 'own'],
                          cwd=f'{two}/sub')
    assert os.stat(f'{one}/sub/own').st_gid == 2000

    for size in (128 * MIB, 128 * MIB, MIB):
        assert controller('ControllerExpandVolume', volume_id='a', capacity_range={'required_bytes': size}) == {
            'capacity_bytes': str(128 * MIB), 'node_expansion_required': False}
    node.plugin('NodeExpandVolume', volume_id='a', path=one)
    assert node.stats('a', one)['usage'][0]['total'] == str(128 * MIB)
    wait_for('the usage', lambda: MIB <= int(node.stats('a', one)['usage'][0]['used']) < 2 * MIB)
    stats = node.stats('a', one)
    assert stats['usage'][1]['total'] == '5000' and not stats['volume_condition']['abnormal'], stats
    assert not node.plugin('NodeGetVolumeHealth', volume_id='a')['volume_health']['health_statuses']
    with refused('NOT_FOUND'):
        node.stats('a', node.root)

    node.unpublish('other', one)
    assert os.path.exists(f'{one}/file')
    for target in [one, two, *readers] * 2:
        node.unpublish('a', target)
        assert not os.path.exists(target)
    node.unstage('a')
    node.unstage('a')
    assert not node.mounts() and not os.listdir(f'{node.state}/volumes') and not os.listdir(f'{node.state}/clients')
    wait_for('the client ends', lambda: not children(node.mounter.pid))
    controller('DeleteVolume', id='a')


def use(volume, pod, where=None, **kind):
    (where or node).stage(volume, **kind)
    return (where or node).publish(volume, pod, **kind)


def release(volume, target):
    node.unpublish(volume, target)
    node.unstage(volume)


def snapshots():
    controller.create('origin')
    target = use('origin', 'origin')
    write(f'{target}/file', 'old')
    made = in_parallel(lambda _: controller('CreateSnapshot', source_volume_id='origin', name='s')['snapshot'],
                       range(3))
    assert made == made[:1] * 3 and made[0]['snapshot_id'] == 'origin@s' and made[0]['ready_to_use']
    assert made[0]['size_bytes'] == str(64 * MIB)
    write(f'{target}/file', 'new')
    assert not os.path.exists(f'{target}/.snapshots') and not os.path.exists(f'{target}/.recovered')
    release('origin', target)
    target = use('origin', 'origin', flags=['old-versions=all'])
    assert read(f'{target}/.snapshots/s/file') == 'old'
    sources = {'restored': {'snapshot': {'id': 'origin@s'}}, 'clone': {'volume': {'id': 'origin'}}}
    for name, text in (('restored', 'old'), ('clone', 'new')):
        with refused('OUT_OF_RANGE'):
            controller.create(name, capacity_range={'limit_bytes': 2 * MIB}, volume_content_source=sources[name])
        assert controller.create(name, volume_content_source=sources[name])['content_source'] == sources[name]
        copy = use(name, name)
        assert read(f'{copy}/file') == text
        release(name, copy)
    with refused('ALREADY_EXISTS'):
        controller('CreateSnapshot', source_volume_id='clone', name='s')
    with refused('NOT_FOUND'):
        controller('CreateSnapshot', source_volume_id='missing', name='t')
    with refused('NOT_FOUND'):
        controller.create('b', volume_content_source={'snapshot': {'id': 'origin@missing'}})
    for selection, expected in [({}, 1), ({'snapshot_id': 'origin@s'}, 1), ({'source_volume_id': 'origin'}, 1),
                                ({'source_volume_id': 'clone'}, 0), ({'source_volume_id': 'missing'}, 0),
                                ({'source_volume_id': 'clone', 'snapshot_id': 'origin@s'}, 0),
                                ({'snapshot_id': 's'}, 0)]:
        assert controller('ListSnapshots', **selection)['entries'] == [{'snapshot': made[0]}] * expected, selection

    release('origin', target)
    with refused('FAILED_PRECONDITION', 'snapshot'):
        controller('DeleteVolume', id='origin')
    for _ in range(2):
        controller('DeleteSnapshot', id='origin@s')
        controller('DeleteVolume', id='origin')
    for name, source in sources.items():
        controller.create(name, volume_content_source=source)
        controller('DeleteVolume', id=name)


def snapshot_limit():
    """The snapshotter takes RESOURCE_EXHAUSTED for a call that still runs."""
    controller.create('limited')
    admin('volume', 'resize', 'limited', '--snapshot-size', '1M')
    target = use('limited', 'limited')
    with open(f'{target}/file', 'wb') as f:
        f.write(os.urandom(3 * MIB))
    controller('CreateSnapshot', source_volume_id='limited', name='first')
    os.remove(f'{target}/file')
    release('limited', target)
    number = iter(range(1000))

    def is_refused():
        try:
            controller('CreateSnapshot', source_volume_id='limited', name=f'next-{next(number)}')
        except grpc.RpcError as error:
            assert error.code().name == 'FAILED_PRECONDITION' and 'snapshot' in error.details(), error
            return True
        time.sleep(0.5)

    wait_for('the removed file counts', is_refused)
    assert controller('CreateSnapshot', source_volume_id='limited', name='first')['snapshot']['ready_to_use']


class Writer(threading.Thread):
    """A pod that appends numbered lines under a lock, and syncs each."""

    def __init__(self, path):
        super().__init__(daemon=True)
        self.fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        self.count, self.error, self.stop = 0, None, False
        fcntl.flock(self.fd, fcntl.LOCK_EX)
        self.start()

    def run(self):
        try:
            while not self.stop:
                os.write(self.fd, b'%d\n' % self.count)
                os.fsync(self.fd)
                self.count += 1
        except OSError as error:
            self.error = error

    def goes_on(self):
        goal = self.count + 3
        wait_for('the writer goes on', lambda: self.error or self.count >= goal)
        assert not self.error, self.error


def restarts():
    controller.create('r')
    target = use('r', 'r')
    writer = Writer(f'{target}/lines')
    for number in (signal.SIGTERM, signal.SIGKILL):
        node.plugin.stop(number)
        writer.goes_on()
        node.plugin.start()
        use('r', 'r')
    os.kill(node.worker('r'), signal.SIGKILL)
    writer.goes_on()
    if os.path.exists(f'{T}/d3'):
        os.kill(member(admin('status', on=node.staging('r'))['member']), signal.SIGKILL)
        writer.goes_on()
    writer.stop = True
    writer.join()
    os.close(writer.fd)
    assert read(f'{target}/lines').split() == list(map(str, range(writer.count)))
    release('r', target)


def shows(path, text):
    with contextlib.suppress(OSError):
        return read(path) == text


def lost_mounter():
    controller.create('m')
    target, reader = use('m', 'm'), node.publish('m', 'reader', readonly=True)
    write(f'{target}/file', 'kept')
    for number in (signal.SIGKILL, signal.SIGTERM):
        node.mounter.stop(number)
        with fails(errno.ENOTCONN):
            write(f'{target}/bare', '')
        assert node.stats('m', target)['volume_condition']['abnormal']
        assert node.plugin('NodeGetVolumeHealth', volume_id='m')['volume_health']['health_statuses']
        with refused('UNAVAILABLE', 'mounter'):
            node.publish('m', 'next')
        assert not os.path.exists(f'{node.root}/next')
        node.mounter.start()
        assert read(node.publish('m', 'next') + '/file') == 'kept'
        node.unpublish('m', f'{node.root}/next')
        wait_for('the old targets work', lambda: shows(f'{target}/file', 'kept') and shows(f'{reader}/file', 'kept'))
        with fails(errno.EROFS):
            write(f'{reader}/new', '')
    node.unpublish('m', reader)

    node.plugin.stop()
    subprocess.check_call(['umount', target])
    with fails(errno.EROFS):
        write(f'{target}/bare', '')
    node.plugin.start()
    wait_for('the target is bound again', lambda: shows(f'{target}/file', 'kept'))

    node.mounter.stop()
    release('m', target)
    assert not node.mounts()
    node.mounter.start()


def release_with(name, daemon):
    """The mounter runs the daemon that lies beside it."""
    os.mkdir(f'{T}/{name}')
    os.symlink(daemon, f'{T}/{name}/veristore')
    return shutil.copy(shutil.which('veristore-csi'), f'{T}/{name}')


def upgrade():
    controller.create('u')
    target = use('u', 'u', **ONCE)
    device = os.stat(target).st_dev
    writer = Writer(f'{target}/lines')

    def is_undisturbed():
        writer.goes_on()
        assert os.stat(target).st_dev == device
        with open(f'{target}/lines') as f, fails(errno.EAGAIN):
            fcntl.flock(f, fcntl.LOCK_EX | fcntl.LOCK_NB)

    # This daemon gets the mount, but cannot execute a worker, in which that descriptor is another file.
    write(f'{T}/failing', f'#!/bin/sh\nexec 4<{shutil.which("veristore")}\nexec /proc/self/fd/4 "$@"\n')
    os.chmod(f'{T}/failing', 0o755)
    broken = node.add_mounter('broken', program=release_with('broken', f'{T}/failing'), waits=False)
    wait_for('it gives up', lambda: 'TakeOver(u)' in read(broken.log))
    assert 'the worker exited' in read(broken.log) and not broken.answers()
    assert broken.stop(signal.SIGTERM) == 0
    is_undisturbed()

    later = release_with('later', shutil.which('veristore-next'))
    withdrawn = node.add_mounter('withdrawn', program=later)
    wait_for('the old client ends', lambda: not children(node.mounter.pid))
    is_undisturbed()
    assert withdrawn.stop(signal.SIGTERM) == 0
    is_undisturbed()
    wait_for('the old mounter is in charge again', node.mounter.answers)

    old, node.mounter = node.mounter, node.add_mounter('next', program=later)
    assert old.stop(signal.SIGTERM) == 0
    is_undisturbed()
    assert os.path.samefile(f'/proc/{node.worker("u")}/exe', shutil.which('veristore-next'))
    replace_worker(node, 'u')
    is_undisturbed()
    writer.stop = True
    writer.join()
    os.close(writer.fd)
    assert read(f'{target}/lines').split() == list(map(str, range(writer.count)))
    release('u', target)
    assert not node.mounts() and not children(node.mounter.pid)


def hung_container():
    """A worker that outlives the kill of its container keeps the connection.  So does this copy of its descriptor."""
    controller.create('h')
    target = use('h', 'h')
    supervisor = node.supervisor('h')
    number, = (int(fd) for fd in os.listdir(f'/proc/{supervisor}/fd')
               if os.readlink(f'/proc/{supervisor}/fd/{fd}') == '/dev/fuse')
    device = ctypes.CDLL(None).syscall(SYS_PIDFD_GETFD, os.pidfd_open(supervisor), number, 0)
    assert device >= 0
    node.plugin.stop()
    watchdog, = set(children(supervisor)) - {node.worker('h')}
    os.kill(watchdog, signal.SIGKILL)
    node.mounter.stop()
    pod = subprocess.Popen(['touch', f'{target}/file'], stderr=subprocess.DEVNULL)
    with contextlib.suppress(subprocess.TimeoutExpired):
        assert pod.wait(0.3) is None, 'the pod does not hang'
    node.plugin.start()
    assert pod.wait(120) == 1
    os.close(device)
    node.mounter.start()
    release('h', target)


def two_drivers():
    """Neither takes the other's target for its own, although the volumes have one name."""
    controller.create('t')
    other = Node('other')
    theirs = use('t', 't', other)
    ours = use('t', 't', mode='SINGLE_NODE_SINGLE_WRITER')
    assert os.stat(ours).st_dev != os.stat(theirs).st_dev
    release('t', ours)
    assert os.stat(theirs).st_dev == os.stat(other.staging('t')).st_dev


ONCE = {'mode': 'SINGLE_NODE_MULTI_WRITER'}


def replace_worker(where, volume):
    def is_replaced():
        command = ['veristore-admin', '-s', where.staging(volume), 'status', '--json']
        return json.loads(subprocess.run(command, capture_output=True).stdout or '{}').get('worker_crashes')

    os.kill(where.worker(volume), signal.SIGKILL)
    wait_for('the next worker', is_replaced)


def one_node():
    """ReadWriteOnce admits several pods of one node, and the next node once that has let go."""
    controller.create('once')
    other = Node('next')
    first, second = use('once', 'first', **ONCE), use('once', 'second', **ONCE)
    write(f'{first}/file', 'first')
    for mode in 'SINGLE_NODE_MULTI_WRITER', 'SINGLE_NODE_WRITER', 'SINGLE_NODE_SINGLE_WRITER':
        with refused('FAILED_PRECONDITION', 'another node'):
            other.stage('once', mode=mode)
    assert not other.mounts()
    replace_worker(node, 'once')
    write(f'{second}/file', 'second')
    with refused('FAILED_PRECONDITION', 'another node'):
        other.stage('once', **ONCE)
    admin('snapshot', 'create', 'held', '--volume', 'once')
    write(f'{second}/file', 'undone')
    admin('snapshot', 'restore', 'held', '/', '--volume', 'once', '--yes')
    write(f'{second}/more', '')
    with refused('FAILED_PRECONDITION', 'another node'):
        other.stage('once', **ONCE)
    node.unpublish('once', first)
    release('once', second)
    target = use('once', 'third', other, **ONCE)
    assert read(f'{target}/file') == 'second'
    other.mounter.stop()
    other.mounter.start()
    wait_for('the new client has the volume', lambda: shows(f'{target}/file', 'second'))
    with refused('FAILED_PRECONDITION', 'another node'):
        node.stage('once', **ONCE)


def is_granted(volume, **kind):
    with contextlib.suppress(grpc.RpcError):
        node.stage(volume, **kind)
        return True


def dead_writer():
    """A node with a ReadWriteOnce volume falls silent, and returns when another has it.  Its pod holds no lock."""
    controller.create('w')
    old, kind = Node('n3'), {'flags': ['lost-lock=file'], **ONCE}
    stale = use('w', 'old', old, **kind)
    fd = os.open(f'{stale}/db', os.O_RDWR | os.O_CREAT)
    os.pwrite(fd, b'old', 0)
    os.fsync(fd)
    os.pwrite(fd, b'unsaved', 0)
    worker = old.worker('w')
    os.kill(worker, signal.SIGSTOP)
    wait_for('the volume is free', lambda: is_granted('w', **kind) or time.sleep(1))
    target = node.publish('w', 'new', **kind)
    write(f'{target}/db', 'new')
    os.kill(worker, signal.SIGCONT)
    with fails(errno.EIO):
        os.pwrite(fd, b'bad', 0)
        os.fsync(fd)
    with contextlib.suppress(OSError):
        os.close(fd)
    assert 'refuses changes' in old.stats('w', stale)['volume_condition']['message']
    release('w', target)
    replace_worker(old, 'w')
    for change, name in (lambda path: write(path, 'bad'), 'db'), (os.mkdir, 'new'), (os.remove, 'db'):
        with fails(errno.EIO):
            change(f'{stale}/{name}')
    old.unpublish('w', stale)
    again = old.publish('w', 'again', **kind)
    assert os.listdir(again) == ['db'] and read(f'{again}/db') == 'new'
    write(f'{again}/db', 'again')


def claims():
    def create(volume, claim, mode, **fields):
        names = {'namespace': 'team', 'name': claim}
        controller.create(volume, volume_capabilities=[capability(mode, ['noexec'])], **fields,
                          parameters=[{'key': f'csi.storage.k8s.io/pvc/{k}', 'value': v} for k, v in names.items()])

    create('pvc-old', 'db', 'MULTI_NODE_MULTI_WRITER')
    create('pvc-new', 'db', 'SINGLE_NODE_MULTI_WRITER')
    create('pvc-copy', 'copy', 'MULTI_NODE_MULTI_WRITER', volume_content_source={'volume': {'id': 'pvc-new'}})
    controller.create('by-hand', volume_content_source={'volume': {'id': 'pvc-new'}})
    printed = subprocess.check_output(['veristore-csi', 'claims', '--identity', f'{T}/provisioner-csi.identity'])
    found = {v['metadata']['name']: v['spec'] for v in json.loads(b'[%s]' % printed.replace(b'}\n{', b'},{'))}
    assert found.keys() == {'pvc-new', 'pvc-copy'} and found['pvc-copy']['claimRef']['name'] == 'copy', found
    assert found['pvc-new'] == {
        'capacity': {'storage': str(64 * MIB)}, 'accessModes': ['ReadWriteOnce'], 'mountOptions': ['noexec'],
        'storageClassName': 'veristore', 'persistentVolumeReclaimPolicy': 'Retain',
        'claimRef': {'namespace': 'team', 'name': 'db'}, 'csi': {'driver': 'csi.veristore', 'volumeHandle': 'pvc-new'}}


def dead_node():
    """Its pod starts elsewhere and gets the lock.  The node then returns."""
    controller.create('d')
    old = Node('n2')
    fd = os.open(use('d', 'old', old) + '/db', os.O_RDWR | os.O_CREAT)
    fcntl.lockf(fd, fcntl.LOCK_EX)
    os.pwrite(fd, b'old', 0)
    os.fsync(fd)
    worker = old.worker('d')
    os.kill(worker, signal.SIGSTOP)
    target = use('d', 'new')
    with open(f'{target}/db', 'r+') as f:
        fcntl.lockf(f, fcntl.LOCK_EX)
        f.write('new')
        f.flush()
        os.fsync(f.fileno())
        os.kill(worker, signal.SIGCONT)
        with fails(errno.EIO):
            os.pwrite(fd, b'bad', 0)
            os.fsync(fd)
    assert old.stats('d', old.staging('d'))['volume_condition']['abnormal']
    with contextlib.suppress(OSError):
        os.close(fd)
    assert read(f'{target}/db') == 'new'
    release('d', target)


def used_volume():
    controller.create('u')
    target = use('u', 'u')
    with refused('FAILED_PRECONDITION', 'in use'):
        controller('DeleteVolume', id='u')
    release('u', target)
    controller('DeleteVolume', id='u')


def proportional_kib(pid):
    return int(read(f'/proc/{pid}/smaps_rollup').split('\nPss:')[1].split()[0])


def many_volumes():
    """Each of CSI_NODES nodes, which share an identity, has 100 volumes.  A node needs 9,000 threads."""
    names = [f'v{i}' for i in range(100)]
    in_parallel(controller.create, names)
    nodes = [node] + [Node(f'more{i}') for i in range(1, int(os.environ.get('CSI_NODES', 1)))]
    for n in nodes:
        for target in in_parallel(lambda name: use(name, name, n), names):
            write(f'{target}/{os.path.basename(n.root)}', target)
    for name in names:
        assert len(os.listdir(f'{node.root}/{name}')) == len(nodes)
    supervisors = children(node.mounter.pid)
    assert len(supervisors) == len(names)
    each_kib = sum(proportional_kib(pid) for s in supervisors for pid in [s, *children(s)]) // len(names)
    print(f'an idle mount has a PSS of {each_kib} KiB')
    assert each_kib < 20 << 10
    in_parallel(lambda name: release(name, f'{node.root}/{name}'), names)
    assert not node.mounts()


try:
    controller, node = Controller(), Node('n1')
    for case in sys.argv[1:]:
        print(case, flush=True)
        globals()[case]()
finally:
    for container in running:
        container.parent.kill()
