var C,Mr,On,Le,qn,Yt,Pr,Jt,Ar,In,Dn,Fs,vt=Symbol.for("pv"),Zt={},en=[],js=/^m(i|n|o|s|text|space)$/,qr=Array.isArray,Un=en.slice,Fe=Object.assign;function Be(e){
e&&e.parentNode&&e.remove()}function Dr(e,t,n){var r,a,s,i={},l=arguments.length;for(s in t)s=="key"?r=t[s]:s=="ref"&&typeof e!="function"?a=t[s]:i[s]=t[s];return l>
2&&(i.children=l>3?Un.call(arguments,2):n),gt(e,i,r,a,null)}function gt(e,t,n,r,a){var s={type:e,props:t,key:n,ref:r,__k:null,__:null,__b:0,__e:null,__c:null,constructor:vt,__v:a||++Mr,__i:-1,__u:0};return!a&&C.vnode&&C.
vnode(s),s}function S(e){return e.children}function st(e,t){this.props=e,this.context=t,this.__g=0}function je(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&
n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&je(e.__,e.__i+1)}function Lr(e){(8&e.__g||(e.__g|=8,Le.push(e),Yt++))&&qn==
C.debounceRendering||((qn=C.debounceRendering)||queueMicrotask)(Or)}function Or(){try{for(var e,t,n,r,a,s,i,l=1;Le.length;)if(C.__k&&C.__k(),Le.length>l&&Le.sort(
Pr),e=Le.shift(),l=Le.length,e&&8&e.__g&&(a=e.__P)&&(r=(t=e.__v).__e,s=[],i=[],(n=Fe({constructor:vt},t)).__v=t.__v+1,C.vnode&&C.vnode(n),Hn(a,n,t,e.__n,a.namespaceURI,
32&t.__u?[r]:null,s,r||je(t),32&t.__u,i),n.__v=t.__v,n.__.__k[n.__i]=n,Br(s,n,i),t.__=t.__e=null,n.__e!=r))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.
some(function(u){return u&&(n.__e=u.__e)})}finally{(Yt=Le.length)&&(qn||queueMicrotask)(Or)}}function Ir(e,t,n,r,a,s,i,l,u,f,c){var m,p,d,h,g,v,b,k=r.__k||en;for(qr(
t)||(t=[t]),u=Ks(n,t,k,u,v=t.length),m=0;m<v;m++)(d=n.__k[m])!=null&&(p=~d.__i&&k[d.__i]||Zt,d.__i=m,b=Hn(e,d,p,a,s,i,l,u,f,c),h=d.__e,(p.ref!=d.ref||8&p.__u)&&
(p.ref&&Bn(p.ref,null,d,p),d.ref&&c.push(d.ref,d.__c||h,d)),g=g||h,!(4&d.__u)||d.__v&&u&&u==p.__e&&typeof d.type=="function"?typeof d.type=="function"&&b!==void 0?
u=b:h&&(u=h.nextSibling):u=Ur(d,u,e,!p.__v),p.__&&(p.__=p.__e=null),d.__u&=-21);return n.__e=g,u}function Ks(e,t,n,r,a){var s,i,l,u,f,c,m,p,d,h=n.length,g=h,v=0,
b=0,k=e.__k=Array(a);for(s=0;s<a;s++)(i=t[s])!=null&&typeof i!="boolean"&&typeof i!="function"?(typeof i!="object"||i.constructor===String?i=k[s]=gt(null,i):qr(
i)?i=k[s]=gt(S,{children:i}):i.constructor===vt&&i.__b?i=k[s]=gt(i.type,i.props,i.key,i.ref,i.__v):k[s]=i,u=s+v,i.__=e,i.__b=e.__b+1,l=null,~(f=i.__i=Ws(i,n,u,g))&&
(g--,(l=n[f])&&(l.__u|=2)),l&&l.__v?(i.__u|=16,f==u-1?v--:f==u+1?v++:f!=u&&(f>u?v--:v++,b=1)):(~f||(a>h?v--:a<h&&v++),typeof i.type!="function"&&(i.__u|=4))):k[s]=
null;if(b){for(c=[],m=[],s=0;s<a;s++)if((i=k[s])&&16&i.__u){for(v=0,p=c.length;v<p;)c[d=v+p>>1]<i.__i?v=d+1:p=d;c[v]=i.__i,m[s]=v+1}for(v=c.length;s--;)m[s]&&(m[s]==
v?v--:k[s].__u|=4)}if(g)for(s=0;s<h;s++)!(l=n[s])||2&l.__u||(l.__e==r&&(r=je(l)),Fn(l,l));return r}function Ur(e,t,n,r){var a,s,i,l,u;if(typeof e.type=="functio\
n"){if(e.props.__P)return t;if(a=e.__k)for(s=0;s<a.length;s++)(i=a[s])&&(i.__=e,t=Ur(i,t,n,!1));return t}for(t&&!t.parentNode&&(t=je(e))&&!t.parentNode&&(t=null),
l=e.__e,u=t;u&&u.nodeType==8;)u=u.nextSibling;for(l!=u&&(!r&&n.moveBefore&&l.parentNode?n.moveBefore(l,t):n.insertBefore(l,t||null)),t=l;(t=t&&t.nextSibling)&&t.
nodeType==8&&!t.data.startsWith("$s"););return t}function Ws(e,t,n,r){var a,s=e.key,i=e.type,l=t[n],u=l&&!(2&l.__u);if(l===null&&s==null||u&&s==l.key&&i==l.type)return n;if(r>(u?1:0)){for(a=n-1;a>=0;a--)if((l=
t[a])&&!(2&l.__u)&&s==l.key&&i==l.type)return a;for(a=n+1;a<t.length;a++)if((l=t[a])&&!(2&l.__u)&&s==l.key&&i==l.type)return a}return-1}function Nr(e,t,n){n==null&&
(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function Qt(e,t,n,r,a){var s,i;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof r=="string"&&(e.style.
cssText=r=""),r)for(t in r)n&&t in n||Nr(e.style,t);if(n)for(t in n)r&&n[t]===r[t]||Nr(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),
(e.__e||(e.__e={}))[t]=n,n&&typeof r=="function"||(i=Dn[t]||(Dn[t]=Vs(t)),(e.__a||(e.__a={}))[t]=In,s=t!=(t=t.replace(Ar,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),
n?e.addEventListener(t,i,s):e.removeEventListener(t,i,s));else{if(a=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!=
"width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=
n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function Vs(e){return function(t){
var n=this.__e;if(n){if(n=n[e],t[Jt]==null)t[Jt]=In++;else if(t[Jt]<this.__a[e])return;return n(C.event?C.event(t):t)}}}function Hn(e,t,n,r,a,s,i,l,u,f){var c,m,
p,d,h,g,v,b,k,M,L,O,E,F,ee,Gt,te,we,w=t.type;if(t.constructor!==vt)return null;128&n.__u&&(u=32&n.__u,c=n.__c.__z)&&(t.__u|=u,m=s=[],c.nodeType==8?l=Xt(c,s):s.push(
c),l=s[0]||l),(c=C.__b)&&c(t);e:if(typeof w=="function"){p=i.length;try{if(b=t.props,k=(c=w.prototype)&&c.render,M=(c=w.contextType)&&r[c.__c],L=c?M?M.props.value:
c.__:r,(d=n.__c)?(t.__c=d,2&d.__g&&(d.__g|=1)):(k?t.__c=d=new w(b,L):(t.__c=d=new st(b,L),d.constructor=w,d.render=zs),M&&M.sub(d),d.state||(d.state={}),d.__n=r,
d.__g|=8,d.__h=[],d.__k=[]),k&&(d.__s||(d.__s=d.state),w.getDerivedStateFromProps&&(d.__s==d.state&&(d.__s=Fe({},d.__s)),Fe(d.__s,w.getDerivedStateFromProps(b,d.
__s)))),h=d.props,g=d.state,d.__v=t,n.__c){if(b!==h&&k&&!w.getDerivedStateFromProps&&d.componentWillReceiveProps&&d.componentWillReceiveProps(b,L),t.__v==n.__v&&
!(8&d.__g)||!(4&d.__g)&&d.shouldComponentUpdate&&d.shouldComponentUpdate(b,d.__s,L)===!1){t.__v!=n.__v&&(d.props=b,d.state=d.__s,d.__g&=-9),t.__e=n.__e,t.__k=n.
__k,t.__k.some(function(x){x&&(x.__=t)}),en.push.apply(d.__h,d.__k),d.__k=[],d.__h.length&&i.push(d),l=je(n);break e}d.componentWillUpdate&&d.componentWillUpdate(
b,d.__s,L),k&&d.componentDidUpdate&&d.__h.push(function(){d.componentDidUpdate(h,g,v)})}else k&&!w.getDerivedStateFromProps&&d.componentWillMount&&d.componentWillMount(),
k&&d.componentDidMount&&d.__h.push(d.componentDidMount);d.context=L,d.props=b,d.__P=e,d.__g&=-5,O=C.__r,E=k?1:25;do d.__g&=-9,O&&O(t),c=d.render(d.props,d.state=
d.__s,d.context);while(8&d.__g&&--E);k&&(en.push.apply(d.__h,d.__k),d.__k=[]),d.state=d.__s,d.getChildContext&&(r=Fe({},r,d.getChildContext())),k&&n.__c&&d.getSnapshotBeforeUpdate&&
(v=d.getSnapshotBeforeUpdate(h,g)),F=c&&c.type===S&&c.key==null?c.props.children:c,b.__P&&(c=l,a=(e=b.__P).namespaceURI,u=s=null,n.props&&n.props.__P!=e&&(n.__k.
some(function(x){x&&Fn(x,x)}),n.__k=null),l=n.__k&&je(n,0)),l=Ir(e,F,t,n,r,a,s,i,l,u,f),b.__P&&(t.__e=null,l=c),t.__u&=-161,m&&m.some(Be),d.__h.length&&i.push(d),
1&d.__g&&(d.__g&=-4)}catch(x){if(i.length=p,t.__v=null,u||s)if(x&&x.then){if(t.__u|=128|u,s){for(~(te=s.indexOf(l||void 0))||(te=s.length);(we=s[te-1])&&we.nodeType==
8;)te--;for(;te<s.length;te++)if(we=s[te])if(s[te]=null,ee){if(we==Gt)break}else{if(we.nodeType!=8)break;we.data.startsWith("$s")&&(Gt=Xt(ee=we))}}if(!ee){for(;l&&
l.nodeType==8&&l.nextSibling;)l=l.nextSibling;ee=l}(c=Xt(ee=t.__c.__z||(t.__c.__z=ee)))?(t.__e=ee,l=c):t.__e=l,l=l&&l.nextSibling}else s&&s.some(Be);else t.__e=
n.__e;t.__k||(t.__k=n.__k||[]),t.__k.some(function(U){U&&(U.__=t)}),x&&x.then||Hr(t),(c=n.__c)&&c.__v!=t&&((t.__c=c).__v=t),C.__e(x,t,n)}}else l=t.__e=Gs(n.__e,
t,n,r,a,s,i,u,f,e);return(c=C.diffed)&&c(t),l}function Xt(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.
data.startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function Hr(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(Hr))}function Br(e,t,n){
for(var r=0;r<n.length;)Bn(n[r++],n[r++],n[r++]);C.__c&&C.__c(t,e),e.some(function(a){try{e=a.__h,a.__h=[],e.some(function(s){s.call(a)})}catch(s){C.__e(s,a.__v)}})}
function Gs(e,t,n,r,a,s,i,l,u,f){var c,m,p,d,h,g,v,b,k=n.props||Zt,M=t.props,L=t.type;if(L=="svg"?a="http://www.w3.org/2000/svg":L=="math"?a="http://www.w3.org/\
1998/Math/MathML":a||(a="http://www.w3.org/1999/xhtml"),s){for(c=0;c<s.length;c++)if((h=s[c])&&(L?h.localName==L:h.nodeType==3)){e=h,s[c]=null;break}}if(!e){if(b=
f.ownerDocument||document,!L)return b.createTextNode(M);e=b.createElementNS(a,L,M.is?M:f),l&&(C.__m&&C.__m(t,s),l=!1),s=null}if(L){if(f=L=="template"&&e.content||
e,s=L=="textarea"&&M.defaultValue!=null?null:s&&Un.call(f.childNodes),!l&&s)for(k={},c=0;c<e.attributes.length;c++)k[(h=e.attributes[c]).name]=h.value;for(c in k)
h=k[c],c=="dangerouslySetInnerHTML"?p=h:c=="children"||c in M||c=="value"&&"defaultValue"in M||c=="checked"&&"defaultChecked"in M||Qt(e,c,null,h,a);for(c in M)h=
M[c],c=="children"?d=h:c=="dangerouslySetInnerHTML"?m=h:c=="value"?g=h:c=="checked"?v=h:l&&typeof h!="function"||k[c]===h||Qt(e,c,h,k[c],a);m?(l||p&&(m.__html==
p.__html||m.__html==e.innerHTML)||(e.innerHTML=m.__html),t.__k=[]):(p&&(e.textContent=""),(L=="foreignObject"||a=="http://www.w3.org/1998/Math/MathML"&&js.test(
L))&&(a="http://www.w3.org/1999/xhtml"),Ir(f,d,t,n,r,a,s,i,s?s[0]:n.__k&&je(n,0),l,u),s&&s.some(Be)),l&&L!="textarea"||(c="value",L=="progress"&&g==null?e.removeAttribute(
c):g==null||g===e[c]&&(L!="progress"||g)||Qt(e,c,g,k[c],a),c="checked",v!=null&&v!=e[c]&&Qt(e,c,v,k[c],a))}else k===M||l&&e.data==M||(e.data=M);return e}function Bn(e,t,n,r){
try{typeof e=="function"?t?t.__x=e(t)||1:r&&(r=r.__c||r.__e)&&(t=r.__x)&&(r.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(a){C.__e(a,n)}}function Fn(e,t,n){
var r,a,s,i;if(C.unmount&&C.unmount(e),!(r=e.ref)||r.current&&r.current!=e.__e||Bn(r,null,t,e),r=e.__c){if(r.componentWillUnmount)try{r.componentWillUnmount()}catch(l){
C.__e(l,t)}r.__P=r.__n=null}if(r=e.__k)for(i=0;i<r.length;i++)r[i]&&Fn(r[i],t,typeof e.type!="function"||n&&!e.props.__P);n||((r=e.__c)&&(r=r.__z)&&(a=Xt(r,s=[]))&&
(r==e.__e&&s.some(Be),Be(a),Be(r)),Be(e.__e)),e.__e=e.__c=e.__=null}function zs(e,t,n){return this.constructor(e,n)}function Fr(e,t){var n,r,a,s;C.__&&C.__(e,t),
t.nodeType==9&&(t=t.documentElement),r=(n=e&&32&e.__u)?null:t.__k,t.__k=gt(S,{children:[e]}),a=[],s=[],Hn(t,t.__k,r||Zt,Zt,t.namespaceURI,r?null:t.firstChild?Un.
call(t.childNodes):null,a,r?r.__e:t.firstChild,n,s),Br(a,t.__k,s),t.__k.props.children=null}C={__e:function(e,t,n,r){for(var a,s,i;t=t.__;)if((a=t.__c)&&(t=a.__v)&&!(1&a.__g)){a.__g|=4;try{if((i=(s=a.constructor)&&s.getDerivedStateFromError)&&a.setState(
s.getDerivedStateFromError(e)),a.componentDidCatch&&(a.componentDidCatch(e,r||{}),i=1),i&&8&a.__g)return void(a.__g|=2)}catch(l){e=l}}throw Yt=0,e}},Mr=0,On=function(e){
return e!=null&&e.constructor===vt},st.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=Fe({},this.state)),typeof e=="function"&&(e=
e(Fe({},n),this.props)),e&&(Fe(n,e),this.__v&&(t&&this.__k.push(t),Lr(this)))},st.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),Lr(
this))},st.prototype.render=S,Le=[],Yt=0,Pr=function(e,t){return e.__v.__b-t.__v.__b},Jt=Symbol(),Ar=/(PointerCapture)$|Capture$/i,In=0,Dn={},Fs=0;var Jr,ne,jr,jn=Object.is,_t=0,Xr=[],tn=[],K=C,Kr=K.__r,Wr=K.diffed,Vr=K.__c,Gr=K.unmount;function nn(e){var t=Jr++;K.__h&&K.__h(ne,t,_t||e),_t=0;var n=ne.__H||
(ne.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function _(e){return _t=1,Qs(Zr,e)}function Qs(e,t,n){var r,a=nn(2);return a.t=e,a.__c||(a.__=[n?n(t):Zr(void 0,
t),function(s){var i=(a.__N||a.__)[0],l=a.t(i,s);jn(i,l)||(a.__N=[l,a.__[1]],a.__c.setState({}))}],a.__c=ne,ne.__f||(ne.__f=!0,ne.shouldComponentUpdate=(r=ne.shouldComponentUpdate,
function(s,i,l){var u=this.__H;if(!u)return!0;var f=!1,c=this.props!=s;if(u.__.some(function(p){p.__N&&(f=!0,jn(p.__[0],p.__N[0])||(c=!0))}),r){var m=r.call(this,
s,i,l);return f?m||c:m}return!f||c}))),a.__}function P(e,t){var n=nn(3);!K.__s&&Wn(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,ne.__H.__h.push(n))}function ve(e,t){var n=nn(
4);!K.__s&&Wn(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,ne.__h.push(n))}function H(e){return _t=5,Ke(function(){return{current:e}},[])}function Ke(e,t){var n=nn(7);return Wn(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function rn(e,t){return _t=8,Ke(function(){return e},t)}function Yr(e){for(var t,n=[],r=function(){try{bt(t)}catch(a){e?K.__e(a,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw a},n.push(t))}};t=tn.shift();)r();tn=n}function Js(){
var e;do for(Yr(1);e=Xr.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(bt),t.__h.some(Kn),t.__h=[]}catch(n){t.__h=[],K.__e(n,e.__v)}}while(tn.length)}K.__k=Yr,
K.__r=function(e){Kr&&Kr(e);var t=e.__c,n=t.__H;n&&(ne==t?t.__h=[]:(n.__h.some(bt),n.__h.some(Kn)),n.__h=[],n.__.some(function(r){r.__N&&(r.__=r.__N),r.u=r.__N=
void 0})),ne=t,Jr=0},K.diffed=function(e){Wr&&Wr(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&Qr(Xr.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),ne=null},
K.__c=function(e,t){t.some(function(n){try{n.__h.some(bt),n.__h=n.__h.filter(function(r){return!r.__||Kn(r)})}catch(r){n.__h=[function(){throw r}]}}),Vr&&Vr(e,t)},
K.unmount=function(e){Gr&&Gr(e);var t,n,r=e.__c;r&&r.__H&&(r.__H.__.some(function(a){try{if(a.__P&&a.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.
__;n=n&&n.__c}a.__P=n,Qr(tn.push(a))}else bt(a)}catch(s){t=s}}),r.__H=void 0,t&&K.__e(t,r.__v))};var zr=typeof requestAnimationFrame=="function";function Xs(e){
var t=function(){clearTimeout(n),zr&&cancelAnimationFrame(r),setTimeout(e)},n=setTimeout(t,35),r=zr&&requestAnimationFrame(t)}function Qr(e){e!=1&&jr==K.requestAnimationFrame||
((jr=K.requestAnimationFrame)||Xs)(Js)}function bt(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function Kn(e){e.__c=e.__()}function Wn(e,t){return!e||
e.length!=t.length||t.some(function(n,r){return!jn(n,e[r])})}function Zr(e,t){return typeof t=="function"?t(e):t}var Ys=Symbol.for("preact-signals");function ln(){if(xe>1)xe--;else{var e,t=!1;for((function(){var a=sn;for(sn=void 0;a!==void 0;){var s=a.S;if(s.v===a.v)for(var i=s.
t;i!==void 0;i=i.x)i.i===a.i&&(i.i=s.i);a=a.o}})();wt!==void 0;){var n=wt;for(wt=void 0,on++;n!==void 0;){var r=n.u;if(n.u=void 0,n.f&=-3,!(8&n.f)&&to(n))try{n.
c()}catch(a){t||(e=a,t=!0)}n=r}}if(on=0,xe--,t)throw e}}function Gn(e){if(xe>0)return e();Vn=++Zs,xe++;try{return e()}finally{ln()}}var yt,A=void 0;function We(e){
var t=A,n=yt;A=void 0,yt=void 0;try{return e()}finally{A=t,yt=n}}var wt=void 0,xe=0,on=0,Zs=0,Vn=0,sn=void 0,an=0;function eo(e){if(A!==void 0){var t=e.n;if(t===
void 0||t.t!==A)return t={i:0,S:e,p:A.s,n:void 0,t:A,e:void 0,x:void 0,r:t},A.s!==void 0&&(A.s.n=t),A.s=t,e.n=t,32&A.f&&e.S(t),t;if(t.i===-1)return t.i=0,t.n!==
void 0&&(t.n.p=t.p,t.p!==void 0&&(t.p.n=t.n),t.p=A.s,t.n=void 0,A.s.n=t,A.s=t),t}}function j(e,t){this.v=e,this.i=0,this.n=void 0,this.t=void 0,this.l=0,this.W=
t?.watched,this.Z=t?.unwatched,this.name=t?.name}j.prototype.brand=Ys;j.prototype.h=function(){return!0};j.prototype.S=function(e){var t=this,n=this.t;n!==e&&e.
e===void 0&&(e.x=n,this.t=e,n!==void 0?n.e=e:We(function(){var r;(r=t.W)==null||r.call(t)}))};j.prototype.U=function(e){var t=this;if(this.t!==void 0){var n=e.e,
r=e.x;n!==void 0&&(n.x=r,e.e=void 0),r!==void 0&&(r.e=n,e.x=void 0),e===this.t&&(this.t=r,r===void 0&&We(function(){var a;(a=t.Z)==null||a.call(t)}))}};j.prototype.
subscribe=function(e){var t=this;return Se(function(){var n=t.value;We(function(){return e(n)})},{name:"sub"})};j.prototype.valueOf=function(){return this.value};
j.prototype.toString=function(){return this.value+""};j.prototype.toJSON=function(){return this.value};j.prototype.peek=function(){var e=this;return We(function(){
return e.value})};Object.defineProperty(j.prototype,"value",{get:function(){var e=eo(this);return e!==void 0&&(e.i=this.i),this.v},set:function(e){if(e!==this.v){
if(on>100)throw new Error("Cycle detected");(function(n){xe!==0&&on===0&&n.l!==Vn&&(n.l=Vn,sn={S:n,v:n.v,i:n.i,o:sn})})(this),this.v=e,this.i++,an++,xe++;try{for(var t=this.
t;t!==void 0;t=t.x)t.t.N()}finally{ln()}}}});function y(e,t){return new j(e,t)}function to(e){for(var t=e.s;t!==void 0;t=t.n)if(t.S.i!==t.i||!t.S.h()||t.S.i!==t.
i)return!0;return!1}function no(e){for(var t=e.s;t!==void 0;t=t.n){var n=t.S.n;if(n!==void 0&&(t.r=n),t.S.n=t,t.i=-1,t.n===void 0){e.s=t;break}}}function ro(e){
for(var t=e.s,n=void 0;t!==void 0;){var r=t.p;t.i===-1?(t.S.U(t),r!==void 0&&(r.n=t.n),t.n!==void 0&&(t.n.p=r)):n=t,t.S.n=t.r,t.r!==void 0&&(t.r=void 0),t=r}e.s=
n}function Ve(e,t){j.call(this,void 0,t),this.x=e,this.s=void 0,this.g=an-1,this.f=4}Ve.prototype=new j;Ve.prototype.h=function(){if(this.f&=-3,1&this.f)return!1;
if((36&this.f)==32||(this.f&=-5,this.g===an))return!0;if(this.g=an,this.f|=1,this.i>0&&!to(this))return this.f&=-2,!0;var e=A;try{no(this),A=this;var t=this.x();
(16&this.f||this.v!==t||this.i===0)&&(this.v=t,this.f&=-17,this.i++)}catch(n){this.v=n,this.f|=16,this.i++}return A=e,ro(this),this.f&=-2,!0};Ve.prototype.S=function(e){
if(this.t===void 0){this.f|=36;for(var t=this.s;t!==void 0;t=t.n)t.S.S(t)}j.prototype.S.call(this,e)};Ve.prototype.U=function(e){if(this.t!==void 0&&(j.prototype.
U.call(this,e),this.t===void 0)){this.f&=-33;for(var t=this.s;t!==void 0;t=t.n)t.S.U(t)}};Ve.prototype.N=function(){if(!(2&this.f)){this.f|=6;for(var e=this.t;e!==
void 0;e=e.x)e.t.N()}};Object.defineProperty(Ve.prototype,"value",{get:function(){if(1&this.f)throw new Error("Cycle detected");var e=eo(this);if(this.h(),e!==void 0&&
(e.i=this.i),16&this.f)throw this.v;return this.v}});function be(e,t){return new Ve(e,t)}function oo(e){var t=e.j;if(e.j=void 0,typeof t=="function"){xe++;var n=A;
A=void 0;try{t()}catch(r){throw e.f&=-2,e.f|=8,zn(e),r}finally{A=n,ln()}}}function zn(e){for(var t=e.s;t!==void 0;t=t.n)t.S.U(t);e.x=void 0,e.s=void 0,oo(e)}function ea(e){
if(A!==this)throw new Error("Out-of-order effect");ro(this),A=e,this.f&=-2;try{8&this.f&&zn(this)}finally{ln()}}function at(e,t){this.x=e,this.j=void 0,this.s=void 0,
this.u=void 0,this.f=32,this.name=t?.name,yt&&yt.push(this)}at.prototype.c=function(){var e=this.S();try{if(8&this.f||this.x===void 0)return;var t=this.x();typeof t==
"function"&&(this.j=t)}finally{e()}};at.prototype.S=function(){if(1&this.f)throw new Error("Cycle detected");this.f|=1,this.f&=-9,oo(this),no(this),xe++;var e=A;
return A=this,ea.bind(this,e)};at.prototype.N=function(){2&this.f||(this.f|=2,this.u=wt,wt=this)};at.prototype.d=function(){this.f|=8,1&this.f||zn(this)};at.prototype.
dispose=function(){this.d()};function Se(e,t){var n=new at(e,t);try{n.c()}catch(a){throw n.d(),a}var r=n.d.bind(n);return r[Symbol.dispose]=r,r}var so,cn,un,ta=typeof window<"u"&&!!window.__PREACT_SIGNALS_DEVTOOLS__;var ao=[];Se(function(){so=this.N})();function it(e,t){C[e]=t.bind(null,C[e]||function(){})}function xt(e){if(un){var t=un;un=void 0,t()}un=e&&e.S()}function io(e){
var t=this,n=e.data,r=ra(n);r.name="ReactiveDom",r.value=n;var a=Ke(function(){for(var l=t,u=t.__v;u=u.__;)if(u.__c){u.__c.__$f|=4;break}var f=be(function(){var d=r.
value.value;return d===0?0:d===!0?"":d||""}),c=be(function(){return!Array.isArray(f.value)&&!On(f.value)}),m=Se(function(){if(this.N=lo,c.value){var d=f.value;l.
__v&&l.__v.__e&&l.__v.__e.nodeType===3&&(l.__v.__e.data=d)}}),p=t.__$u.d;return t.__$u.d=function(){m(),p.call(this)},[c,f]},[]),s=a[0],i=a[1];return s.value?i.
peek():i.value}io.displayName="ReactiveTextNode";Object.defineProperties(j.prototype,{constructor:{configurable:!0,value:Dr(S,null).constructor},type:{configurable:!0,
value:io},props:{configurable:!0,get:function(){var e=this;return{data:{get value(){return e.value}}}}},__b:{configurable:!0,value:1}});it("__b",function(e,t){if(xt(),
cn=void 0,typeof t.type=="string"){var n,r=t.props;for(var a in r)if(a!=="children"){var s=r[a];s instanceof j&&(n||(t.__np=n={}),n[a]=s,r[a]=s.peek())}}e(t)});
it("__r",function(e,t){if(e(t),t.type!==S){xt();var n,r=t.__c;r&&(r.__$f&=-2,(n=r.__$u)===void 0&&(r.__$u=n=(function(a,s){var i;return Se(function(){i=this},{name:s}),
i.c=a,i})((function(a){return function(){var s;ta&&((s=this.y)==null||s.call(this)),a.__$f|=1,a.setState({})}})(r),typeof t.type=="function"?t.type.displayName||
t.type.name:""))),cn=r,xt(n)}});it("__e",function(e,t,n,r){xt(),cn=void 0,e(t,n,r)});it("diffed",function(e,t){xt(),cn=void 0;var n;if(typeof t.type=="string"&&
(n=t.__e)){var r=t.__np,a=t.props,s=n.U;if(s)for(var i in s){var l=s[i];l===void 0||r&&i in r||(l.d(),s[i]=void 0)}if(r){s||(s={},n.U=s);for(var u in r){var f=s[u],
c=r[u];f===void 0?(f=na(n,u,c,a),s[u]=f):f.o(c,a)}}}e(t)});function na(e,t,n,r){var a=t in e&&e.ownerSVGElement===void 0,s=y(n);return{o:function(i,l){s.value=i,
r=l},d:Se(function(){this.N=lo;var i=s.value.value;r[t]!==i&&(r[t]=i,a?e[t]=i:i!=null&&(i!==!1||t[4]==="-")?e.setAttribute(t,i):e.removeAttribute(t))})}}it("unm\
ount",function(e,t){if(typeof t.type=="string"){var n=t.__e;if(n){var r=n.U;if(r){n.U=void 0;for(var a in r){var s=r[a];s&&s.d()}}}var i=t.__np;if(i){var l=t.props;
for(var u in i)l[u]=i[u]}t.__np=void 0}else{var f=t.__c;if(f){f.__$f|=8;var c=f.__$u;c&&(f.__$u=void 0,c.d())}}e(t)});it("__h",function(e,t,n,r){r<3&&(t.__$f|=2),
e(t,n,r)});st.prototype.shouldComponentUpdate=function(e,t){if(this.__R)return!0;var n=this.__$u,r=n&&n.s!==void 0;for(var a in t)return!0;if(this.__f||typeof this.
u=="boolean"&&this.u===!0){var s=2&this.__$f;if(!(r||s||4&this.__$f)||1&this.__$f)return!0}else if(!(r||4&this.__$f)||3&this.__$f)return!0;for(var i in e)if(i!==
"__source"&&e[i]!==this.props[i])return!0;for(var l in this.props)if(!(l in e))return!0;return!1};function ra(e,t){return Ke(function(){return y(e,t)},[])}var oa=function(e){queueMicrotask(function(){queueMicrotask(e)})};function sa(){Gn(function(){for(var e;e=ao.shift();)so.call(e)})}function lo(){ao.push(this)===1&&(C.requestAnimationFrame||oa)(sa)}function uo(e){let t=new Map;for(let n of e.split(`
`)){let r=n.lastIndexOf(" ");r>0&&!n.startsWith("#")&&t.set(n.slice(0,r),Number(n.slice(r+1)))}return t}function*dn(e,t){for(let[n,r]of e)n===t?yield["",r]:n.startsWith(
`${t}{`)&&(yield[n.slice(t.length+1,-1),r])}var Qn=(e,t)=>new RegExp(`(?:^|,)${t}="((?:[^"\\\\]|\\\\.)*)"`).exec(e)?.[1]??"";function co(e,t,n,r,a){let s=[];for(let[
f,c]of dn(n,`${r}_bucket`)){if(!f.includes(a))continue;let m=Qn(f,"le"),p=c-(t.get(`${r}_bucket{${f}}`)??0);s.push([m==="+Inf"?1/0:Number(m),p])}s.sort((f,c)=>f[0]-
c[0]);let i=s.at(-1)?.[1]??0;if(i<=0)return NaN;let[l,u]=[0,0];for(let[f,c]of s){if(c>=i*e)return f===1/0?l:l+(f-l)*(i*e-u)/Math.max(1,c-u);[l,u]=[f,c]}return l}var Ne=y(null),V=class extends Error{constructor(n,r){super(r);this.status=n}status},Ge=class extends Error{},aa={401:"Permission denied.",404:"This node does n\
ot support this operation.",503:"The node is overloaded or has no leader."};function Jn(){let e=Ne.value;if(!e)return{};let t=new TextEncoder().encode(`${e.name}\
:${e.password}`);return{authorization:`Basic ${btoa(String.fromCharCode(...t))}`}}async function Y(e,t={}){let n;try{n=await fetch(e,{...t,headers:{"x-quorlite-\
console":"1",...Jn(),...t.headers},credentials:Ne.value?"omit":"same-origin",cache:"no-store"})}catch(a){throw t.signal?.aborted?a:new Ge("The node is unreachab\
le.")}if(n.ok)return n;let r=(await n.text().catch(()=>"")).trim();throw new V(n.status,r||aa[n.status]||`The node returned HTTP ${n.status}.`)}async function _e(e,t){
return(await Y(e,t)).json()}async function*fo(e){let t=e.body?.pipeThrough(new TextDecoderStream).getReader();for(let n="";t;){let{value:r="",done:a}=await t.read(),
s=(n+r).split(`
`);if(n=a?"":s.pop()??"",yield*s.filter(i=>i!==""),a)return}}function fn(e,t={}){let n=a=>`'${a.replaceAll("'","'\\''")}'`,r=["curl"];return t.method&&r.push("-\
X",t.method),t.type&&r.push("-H",n(`Content-Type: ${t.type}`)),t.body!==void 0&&r.push("--data-binary",n(t.body)),[...r,n(new URL(e,location.href).href)].join("\
 ")}function ia(e,t,n){let{execute_duration_buckets:r,follower_lag_entries:a,resident_memory_bytes:s,raft_is_leader:i,...l}=e,u=new Map(Object.entries(l).map(([c,m])=>[
`quorlite_${c}`,m]));u.set("at",n).set("process_resident_memory_bytes",s).set("quorlite_raft_is_leader",Number(i));for(let[c,m]of a)u.set(`quorlite_raft_followe\
r_lag_entries{follower="${c}"}`,m);let f=0;return r.forEach((c,m)=>{f+=c;let p=t[m];u.set(`quorlite_request_duration_seconds_bucket{operation="execute",le="${p===
void 0?"+Inf":p/1e6}"}`,f)}),u}async function po(){let{step_s:e,bounds_us:t,samples:n}=await _e("/quorlite/history"),r=Date.now()/1e3;return n.map((a,s)=>ia(a,t,
r-(n.length-1-s)*e))}var lt=3,de=300,la=5,mo=(e,t)=>[...dn(e,t)].reduce((n,[,r])=>n+r,0);function Xn(e){let t=e.at(-1),n=e.at(-2),r=e.at(-1-la)??e[0],a={writes:NaN,reads:NaN,p50:NaN,
p99:NaN,lag:{},log:NaN,database:NaN,memory:NaN};if(!t)return a;let s=d=>d?.get("at")??0,[i,l]=n&&s(t)-s(n)<lt/2?[n,e.at(-3)]:[t,n],u=d=>{let h=l?mo(i,d)-mo(l,d):
NaN;return h<0?NaN:h/(s(i)-s(l))},f=d=>r&&r!==t?co(d,r,t,"quorlite_request_duration_seconds",'operation="execute"')*1e3:NaN,c=t.get("quorlite_raft_is_leader")===
1,m=(t.get("quorlite_raft_committed_index")??NaN)-(t.get("quorlite_raft_applied_index")??NaN),p=[...dn(t,"quorlite_raft_follower_lag_entries")].filter(([,d])=>!Number.
isNaN(d));return{writes:u("quorlite_applied_entries_total"),reads:u("quorlite_reads_total"),p50:c?f(.5):NaN,p99:c?f(.99):NaN,lag:c?Object.fromEntries(p.map(([d,
h])=>[Qn(d,"follower"),h])):{"":m},log:t.get("quorlite_log_bytes")??NaN,database:(t.get("quorlite_database_bytes")??NaN)+(t.get("quorlite_wal_bytes")??0),memory:t.
get("process_resident_memory_bytes")??NaN}}var ua=[["queue","queue"],["flush","local fsync"],["replicate","replication to a quorum"],["apply","SQL execution"],[
"reply","response"]];function ho(e,t){let n="quorlite_write_stage_duration_seconds";return ua.flatMap(([r,a])=>{let s=`{stage="${r}"}`,i=f=>(t.get(`${n}_${f}${s}`)??
0)-(e.get(`${n}_${f}${s}`)??0),[l,u]=[i("sum"),i("count")];return u>0?[{name:a,ms:l/u*1e3}]:[]})}var R=y(null),B=y([]),Pe=y(null),Zn=y(null),ze=y([]),ke=y({user:null,permissions:["all"]}),Me=y(!1),N=y(null),St=new Map,Yn=new Map,T=be(()=>R.value?.store.node_id??
""),Z=be(()=>B.value.find(e=>e.leader&&e.reachable)?.id??R.value?.store.leader?.node_id??""),fe=be(()=>T.value!==""&&Z.value===T.value),Qe=be(()=>R.value!==null&&
Z.value===""&&N.value===null),q=e=>ke.value.permissions.some(t=>t==="all"||t===e),ca=2e3,da=5e3,kt=be(()=>Math.max(R.value?.store.raft?.commit_index??0,...B.value.
filter(e=>!e.quarantine).map(e=>e.applied_index??0)));function Et(e){if(e.leader&&e.reachable)return 0;let t=Pe.value?.get(`quorlite_raft_follower_lag_entries{f\
ollower="${e.id}"}`),n=e.applied_index&&kt.value-e.applied_index;return e.quarantine||Number.isNaN(t)?n:t??n}function fa(e){let t=Date.now();for(let n of e){let r=n.
reachable?n.quarantine?"quarantine":"":"unreachable";r?St.get(n.id)?.kind!==r&&St.set(n.id,{kind:r,since:t}):St.delete(n.id)}B.value=e;for(let n of e){let r=Et(
n),a=(Yn.get(n.id)??[]).filter(({at:s})=>t-s<3e4);r!==void 0&&Yn.set(n.id,[...a,{at:t,behind:r}])}}function pn(e){let t=Yn.get(e)??[],[n,r]=[t[0],t.at(-1)];if(!n||
!r||r.behind<=100||r.at-n.at<4e3)return;let a=(n.behind-r.behind)*1e3/(r.at-n.at);return a>0?r.behind/a:void 0}async function bo(){let[e,t]=await Promise.all([_e(
"/nodes?nonvoters&ver=2&timeout=2s").catch(n=>{if(n instanceof V&&n.status===503)return{nodes:[]};throw n}),_e("/status")]);R.value=t,fa(e.nodes)}var ut=[],pa='\
quorlite_write_stage_duration_seconds_count{stage="apply"}',ma=60/lt+1;async function ha(){let e=uo(await(await Y("/metrics")).text());e.set("at",Date.now()/1e3),
Pe.value=e,ze.value=[...ze.value,_o(e)].slice(-de),Zn.value=ut.find(t=>t.has(pa))??null}function _o(e){return ut.push(e),ut.length>ma&&ut.shift(),Xn(ut)}function ga(e){
ut.length=0;let t=Array.from({length:Math.min(de,e)},()=>Xn([]));ze.value=[...ze.value,...t].slice(-de)}function go(e,t,n=()=>{}){let r=0,a=Date.now(),s=async()=>{
let u=Math.round((Date.now()-a)/e)-1;u>0&&n(u),a=Date.now();try{await t(),N.value=null}catch(f){f instanceof Ge&&(N.value??=Date.now()),f instanceof V&&f.status===
401&&(Me.value=!0)}i()},i=()=>{clearTimeout(r),!(document.hidden||Me.value)&&(r=setTimeout(s,N.value?Math.min(e,ca):e))},l=()=>{clearTimeout(r),!document.hidden&&
!Me.value&&s()};document.addEventListener("visibilitychange",l),Me.subscribe(()=>We(l))}var yo=()=>bo().catch(()=>{});async function vo(){ke.value=await _e("/qu\
orlite/me").catch(e=>(e instanceof V&&e.status===401&&(Ne.value=null),ke.value)),Me.value=!q("status")}async function wo(){await vo(),Me.value||(ze.value=(await po().
catch(()=>[])).map(_o)),go(da,bo),go(lt*1e3,ha,ga),Ne.subscribe(e=>{e&&vo()})}var va=new Intl.NumberFormat("en-US"),$=e=>va.format(Math.round(e)),G=(e,t,n=`${t}s`)=>`${$(e)} ${e===1?t:n}`;function mn(e){return e<.01?`${(e*1e3).toFixed(1)}\
 ms`:e<1?`${Math.round(e*1e3)} ms`:e<100?`${e.toFixed(1)} s`:z(e)}function z(e){return e<90?`${Math.max(1,Math.round(e))} s`:e<5400?`${Math.round(e/60)} min`:e<
36*3600?`${Math.round(e/3600)} h`:`${Math.round(e/86400)} days`}var xo=["B","kB","MB","GB","TB"];function $t(e){let t=0;for(;e>=1e3&&t<xo.length-1;t++)e/=1e3;return`${t===
0||e>=100?Math.round(e):e.toPrecision(3)} ${xo[t]}`}var Ct=e=>String(e).padStart(2,"0");function Je(e){let t=new Date(e),n=`${Ct(t.getHours())}:${Ct(t.getMinutes())}`,
r=`${t.getFullYear()}-${Ct(t.getMonth()+1)}-${Ct(t.getDate())}`;return t.toDateString()===new Date().toDateString()?n:`${r} ${n}`}var Tt=e=>`${Je(e)}:${Ct(new Date(
e).getSeconds())}`;function Xe(e,t="and"){return e.length<2?e[0]??"":`${e.slice(0,-1).join(", ")} ${t} ${e.at(-1)}`}var ba=5,er=1e3,_a=["zero","one","two","three","four"],ya=e=>e.voter||e.catching_up===!0;function Rt(e){let t={h:3600,m:60,s:1,ms:.001,\u00B5s:1e-6,ns:1e-9};return[
...e.matchAll(/([\d.]+)(ms|µs|ns|h|m|s)/g)].reduce((n,[,r,a])=>n+Number(r)*(t[a??""]??0),0)}function So(e){return wa(e)??xa(e)??Sa(e)??ka(e)??Ea(e)??Ca(e)??$a(
e)??Ta(e)??Ra(e)??La(e)}function wa({offlineSince:e,localId:t}){if(e===null)return;let n=`The connection was lost at ${Je(e)}. Showing the last known state, and\
 retrying every 2 s.`;return{level:"critical",title:`The console cannot reach ${t||"the node"}.`,text:n,showOtherConsoles:!0}}function xa({isStatusDenied:e}){return e?
{level:"",title:"You cannot view the cluster status.",text:"This requires the status permission."}:void 0}function Sa({status:e,leader:t,members:n}){if(!e)return{
level:"",title:"Loading\u2026",text:""};if(!e.store.open)return{level:"warn",title:"This node is starting.",text:"Its database is not open yet."};if(t)return;let r=n.
filter(f=>f.voter),a=r.filter(f=>!f.reachable),i=Math.floor(r.length/2)+1-(r.length-a.length),l="Reads at level none still work on this node.";if(i<=0)return{level:"\
critical",title:"No leader: writes are unavailable.",text:`An election is in progress, which takes about a second. ${l}`};let u=`Start ${Xe(a.map(f=>f.id),"or")}\
 to restore the quorum${a.length===1?"":` (${i} needed)`}.`;return{level:"critical",title:"No leader: writes are unavailable.",text:`${a.length} of ${r.length} \
voters are unreachable. ${u} ${l}`}}function ka({members:e}){let t=e.filter(r=>!r.reachable);return t.length===0?void 0:{level:"warn",title:`${Xe(t.map(r=>r.id))}\
 ${t.length===1?"is":"are"} unreachable.`,text:t.some(r=>r.voter)?`Writes are still available. ${ko(e)}`:"Writes are still available, and all voters are up."}}function ko(e){
let t=e.filter(s=>s.voter),n=t.filter(s=>s.reachable).length,r=n-Math.floor(t.length/2)-1,a=n===t.length;return r<=0?a?"If any voter fails, writes will stop.":"\
If one more voter fails, writes will stop.":`The cluster can tolerate ${_a[r]??r} ${a?"":"more "}voter ${r===1?"failure":"failures"}.`}function Ea({members:e,status:t,
localId:n}){let r=e.filter(l=>l.quarantine),a=r[0];if(!a)return;let s=e.filter(l=>l.voter&&!l.quarantine&&l.reachable).map(l=>l.id),i=a.id===n&&t?.store.divergence?.
quarantined?" Reads are forwarded to the leader.":"";return{level:"warn",title:`${Xe(r.map(l=>l.id))} ${r.length===1?"is":"are"} quarantined: ${r.length===1?"it\
s":"their"} data is corrupt or has diverged.`,text:`${Xe(s)} ${s.length===1?"is":"are"} still serving requests. ${a.id} will resync automatically.${i}`}}function Ca({
status:e}){let t=e?.store.divergence;return t&&t.alarms>0&&t.last_alarm?{level:"warn",title:t.corruption?"The database is corrupt.":"Replica divergence was dete\
cted.",text:`${t.last_alarm}. Run a consistency check to see whether the replicas still differ.`}:void 0}function $a({status:e,members:t,localId:n}){let a=[...e?.
store.stalls??[],...t.flatMap(s=>s.stalls??[])].find(({node_id:s,cause:i})=>i!=="disk_full"||s!==n);return a&&{level:"warn",title:`${a.node_id} is stalled: ${a.
description}.`,text:`Hint: ${a.hint}.`}}function Ta({status:e}){let t=e?.store.raft,n=t?.applying_index?Rt(t.apply_duration):0;return!t||n<ba?void 0:{level:"war\
n",title:`Entry ${$(t.applying_index)} has been running for ${z(n)}.`,text:"This node applies later writes after the entry has finished."}}function Ra({disk:e,localId:t}){
if(!e||e.free>=e.watermark*4)return;let n=e.free<e.watermark,r=`${$(e.free/1e6)} MB free. `;return n?{level:"critical",title:`${t}'s disk is nearly full: writes\
 are rejected if they grow the database.`,text:`${r}Free up disk space, and writes will resume automatically.`}:{level:"warn",title:`${t}'s disk is nearly full.`,
text:`${r}Writes are rejected below ${$(e.watermark/1e6)} MB.`}}function La(e){let{members:t,leader:n}=e,r=t.filter(ya),s=t.filter(l=>l.catching_up||(e.lagOf(l)??
0)>er).map(l=>{let u=e.catchUpSeconds(l.id);return`${l.id} is catching up${u?`, about ${z(u)} left`:""}.`});return r.length<=1?{level:"",title:`${n} is the only\
 voter: there is no fault tolerance.`,text:["Add two more nodes to tolerate one failure.",...s].join(" ")}:{level:"",title:`${n} is the leader, and ${r.length===
2?"both":`all ${r.length}`} voters are up.`,text:[ko(t),...s].join(" ")}}var ie=class{constructor(t){this.text=t}text;toString(){return this.text}valueOf(){return Number(this.text)}},Eo=34,Na=92,Ma=91,Pa=93,Co=123,Aa=125,qa=3,$o=4,Da=5,
hn=class{constructor(t){this.onRows=t}onRows;#r=0;#a=!1;#i=!1;#e=!1;#o=-1;#s="";#n="";#t=null;size=0;push(t){let n=0,r=0,a=s=>{let i=t.slice(n,s);this.#e?this.#n+=
i:this.#s+=i,n=s};for(let s=0;s<t.length;s++){let i=t.charCodeAt(s);if(this.#a){this.#i?this.#i=!1:i===Na?this.#i=!0:i===Eo&&(this.#a=!1);continue}if(i===Eo)this.#a=
!0;else if(i===Ma||i===Co)this.#r++,this.#r===qa&&i===Co&&this.#o++,this.#r===Da&&!this.#e&&(a(s),this.#l());else if(i===Pa||i===Aa){if(this.#r--,!this.#e)continue;
if(this.#r===$o)a(s+1),r=this.#n.length;else if(this.#r<$o){if(!this.#u(r))return!1;this.#n="",r=0,this.#e=!1,n=s}}}return a(t.length),!this.#e||this.#u(r)}#l(){
let t=JSON.parse(`${this.#s}]}]}`).results,{columns:n=[],types:r=[]}=t[this.#o]??{};this.#t={columns:n,types:r},this.#e=!0,this.#n=""}#u(t){if(t===0||!this.#t)return!0;
let n=this.#n.slice(0,t);return this.#n=this.#n.slice(t),this.size+=n.length,this.onRows(this.#o,this.#t,Ha(n.startsWith(",")?n.slice(1):n))}finish(){return JSON.
parse(this.#s)}},Oa=/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g,Ia=e=>/^-?\d{16,}$/.test(e)&&!Number.isSafeInteger(Number(e));function Ua(e){return Ia(e)?`{"integer":"${e}\
"}`:/(\.0|e\+999)$/.test(e)?`{"real":"${e}"}`:e}function Ha(e){let t=/\d{16}|\.0[,\]]|e\+999/.test(e)?e.replace(Oa,Ua):e,n=JSON.parse(`[${t}]`);for(let r of n)for(let a=0;a<
r.length;a++){let s=r[a];if(typeof s!="object"||s===null)continue;let i=s;r[a]=Array.isArray(s)?Uint8Array.from(s):"real"in i?new ie(i.real):BigInt(i.integer)}return n}var Lt="stored_values&lossy_text",Ro=["weak","linearizable","strong","none"];function To(e){return e instanceof ie?e.text:typeof e=="bigint"?e.toString():e instanceof
Uint8Array?`[${e.join()}]`:JSON.stringify(e)}function Ye(e){return`[${e.map(({sql:n,values:r=[],named:a={}})=>{let s=Object.entries(a).map(([l,u])=>`${JSON.stringify(
l)}:${To(u)}`),i=[...r.map(To),...s.length?[`{${s.join()}}`]:[]];return i.length?`[${[JSON.stringify(n),...i].join()}]`:JSON.stringify(n)}).join()}]`}var Ae=()=>crypto.
getRandomValues(new Uint32Array(4)).join("-"),Ba={"content-type":"application/json"};async function Ee(e,t,n,r={}){let a=await Y(e,{method:"POST",body:Ye(t),...r,
headers:{...Ba,...r.headers}}),s=new hn(n),i=new TextDecoder,l=a.body?.getReader(),u=c=>a.headers.get(c),f={servedBy:u("x-rqlite-served-by"),index:Number(u("x-q\
uorlite-index")??0),session:u("x-quorlite-session"),transaction:u("x-quorlite-transaction")};for(;l;){let{done:c,value:m}=await l.read();if(c)break;if(!s.push(i.
decode(m,{stream:!0})))return await l.cancel(),{results:[],...f,isTruncated:!0}}return{...s.finish(),...f,isTruncated:!1}}var Nt=y(!0),Ze=()=>({sql:`PRAGMA fore\
ign_keys=${Nt.value?"ON":"OFF"}`});async function Ce(e,t,n,r){let a=await Ee(e,[Ze(),...t],(l,u,f)=>n(l-1,u,f),r),[s,...i]=a.results??[];return{...a,results:i,error:a.
error??s?.error}}async function et(e,t="",n){let r=e.map(()=>[]),a=await Ee(`/db/query?${Lt}${t}`,e,(i,l,u)=>!!r[i]?.push(...u),n),s=a.error??a.results.find(i=>i.
error)?.error;if(s)throw new Error(s);return a.results.map((i,l)=>({columns:i.columns??[],rows:r[l]??[]}))}var I=y(null),gn=y(""),Fa=[`SELECT l.name, l.type, l.wr, coalesce(m.sql, '') FROM pragma_table_list l JOIN sqlite_schema m ON m.name = l.name AND m.type IN ('ta\
ble', 'view')
   WHERE l.schema = 'main' AND l.type <> 'shadow' AND l.name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY l.name COLLATE NOCASE`,`SELECT m.name, c.name, c.type, c\
."notnull", c.dflt_value, c.pk, c.hidden FROM sqlite_schema m JOIN pragma_table_xinfo(m.name) c
   WHERE m.type IN ('table', 'view') ORDER BY m.name, c.cid`,`SELECT m.name, f.id, f."from", f."table", f."to" FROM sqlite_schema m JOIN pragma_foreign_key_list\
(m.name) f WHERE m.type = 'table' ORDER BY m.name, f.id DESC, f.seq`,`SELECT m.name, i.name, i."unique", i.origin, c.name FROM sqlite_schema m JOIN pragma_index\
_list(m.name) i JOIN pragma_index_info(i.name) c
   WHERE m.type = 'table' ORDER BY m.name, i.name, c.seqno`,"SELECT tbl_name, name, sql FROM sqlite_schema WHERE type = 'trigger' ORDER BY name"].map(e=>({sql:e})),
Q=e=>e==null?"":String(e);function ja([e,t,n,r,a]){let s=new Map;for(let[i,l,u,f]of e?.rows??[]){let c={name:Q(i),type:Q(l),withoutRowid:u===1,sql:Q(f)};s.set(c.
name,{...c,columns:[],foreignKeys:[],indexes:[],triggers:[]})}for(let[i,l,u,f,c,m,p]of t?.rows??[]){if(p===1)continue;let d={name:Q(l),type:Q(u).toLowerCase(),notNull:f===
1,key:Number(m),generated:p!==0};s.get(Q(i))?.columns.push({...d,default:c===null?null:Q(c)})}for(let[i,l,u,f,c]of n?.rows??[]){let m=s.get(Q(i))?.foreignKeys??
[],p=m.find(d=>d.id===l)??{id:Number(l),from:[],table:Q(f),to:[]};m.includes(p)||m.push(p),p.from.push(Q(u)),c!==null&&p.to.push(Q(c))}for(let[i,l,u,f,c]of r?.rows??
[]){let m=s.get(Q(i))?.indexes??[],p=m.find(d=>d.name===l)??{name:Q(l),unique:u===1,isExplicit:f==="c",columns:[]};m.includes(p)||m.push(p),p.columns.push(c===null?
"(expression)":Q(c))}for(let[i,l,u]of a?.rows??[])s.get(Q(i))?.triggers.push({name:Q(l),sql:Q(u)});for(let i of s.values())for(let l of i.foreignKeys)l.to.length===
0&&(l.to=tr(s.get(l.table)));return{tables:[...s.values()]}}var tr=e=>(e?.columns??[]).filter(t=>t.key>0).sort((t,n)=>t.key-n.key).map(t=>t.name);async function re(e="\
weak"){try{I.value=ja(await et(Fa,`&level=${e}`)),gn.value=""}catch(t){if(e!=="none")return re("none");gn.value=t.message}}var Lo=e=>["CREATE","DROP","ALTER"].includes(
e);var Mt=y(""),No=0;function J(e){Mt.value=e,clearTimeout(No),No=setTimeout(()=>Mt.value="",4e3)}async function X(e,t="Copied."){if(navigator.clipboard)await navigator.
clipboard.writeText(e);else{let n=document.createElement("textarea");n.value=e,(document.querySelector("dialog[open]")??document.body).append(n),n.select(),document.
execCommand("copy"),n.remove()}J(t)}function Mo(e,t,n){let r=document.createElement("a");r.href=URL.createObjectURL(new Blob(e,{type:n})),r.download=t,r.click(),
setTimeout(()=>URL.revokeObjectURL(r.href),6e4)}var Ka=Symbol.for("pv"),Wa=0;function o(e,t,n,r,a,s){t||(t={});var i,l,u=t;if("ref"in u&&typeof e!="function")for(l in u={},t)l=="ref"?i=t[l]:u[l]=t[l];var f={type:e,props:u,key:n,ref:i,__k:null,
__:null,__b:0,__e:null,__c:null,constructor:Ka,__v:--Wa,__i:-1,__u:0};return(a||s)&&(f.__source=a,f.__self=s),C.vnode&&C.vnode(f),f}var oe=y(null);function qe(e){let t=H(null);return ve(()=>{let n=t.current,r=document.activeElement;return n?.showModal(),()=>{n?.close(),r instanceof HTMLElement&&
r.focus()}},[]),o("dialog",{ref:t,class:e.class,"aria-label":e.label,onCancel:n=>{n.preventDefault(),e.onClose()},onClick:n=>n.target===t.current&&e.onClose(),children:o(
"div",{children:e.children})})}function Po(){let e=oe.value;return e&&o(Va,{options:e},e.title)}function Va({options:e}){let[t,n]=_({busy:!1,error:"",denied:!1,
typed:""}),r=()=>oe.value=null,a=async()=>{n(l=>({...l,busy:!0,error:""}));try{await e.run(),oe.value===e&&r()}catch(l){let u=l instanceof V&&l.status===401;n(f=>({
...f,busy:!1,denied:u,error:l.message}))}},{request:s,requiredText:i}=e;return o(qe,{label:e.title,onClose:r,children:[o("h2",{children:e.title}),o("ul",{children:e.
lines.map(l=>o("li",{children:l}))}),s&&o("p",{class:"request",children:[o("code",{children:`${s.method} ${s.path} ${s.body??""}`}),o("button",{type:"button",onClick:()=>X(
fn(s.path,s)),children:"Copy as curl"})]}),t.denied?o(Ga,{permission:e.permission}):t.error&&o("p",{class:"error",role:"alert",children:t.error}),o("form",{onSubmit:l=>{
l.preventDefault(),a()},children:[i&&o("label",{class:"typed",children:["Type ",o("code",{children:i}),o("input",{value:t.typed,onInput:l=>n({...t,typed:l.currentTarget.
value}),autocomplete:"off",spellcheck:!1})]}),o("button",{type:"button",class:"plain",onClick:r,autofocus:!0,children:"Cancel"}),o("button",{class:e.kind,disabled:t.
busy||i!==void 0&&t.typed!==i,children:t.busy?"Working\u2026":e.confirmLabel})]})]})}function Ga({permission:e}){let[t,n]=_(Ne.peek()??{name:"",password:""}),r=a=>{
let s={...t,...a};n(s),s.name&&s.password&&(Ne.value=s)};return o("fieldset",{class:"credentials",children:[o("legend",{children:["This operation requires the ",
o("code",{children:e})," permission."]}),o("label",{children:["Username",o("input",{value:t.name,autocomplete:"off",onChange:a=>r({name:a.currentTarget.value})})]}),
o("label",{children:["Password",o("input",{type:"password",value:t.password,autocomplete:"off",onChange:a=>r({password:a.currentTarget.value})})]}),o("p",{class:"\
soft",children:"These credentials are kept in memory until you close this tab."})]})}var za=300,Pt=e=>Array.from(e,t=>t.toString(16).padStart(2,"0")).join(""),pe=e=>e===null?"":e instanceof Uint8Array?`x'${Pt(e)}'`:String(e);function $e(e){return e===
null?"NULL":e instanceof Uint8Array?`x'${Pt(e.subarray(0,16))}${e.length>16?`\u2026' ${e.length} bytes`:"'"}`:typeof e=="string"?e.slice(0,za).replace(/[\r\n]+/g,
" \u21B5 "):String(e)}function De(e){return e===null?"NULL":typeof e=="string"?`'${e.replaceAll("'","''")}'`:pe(e)}var Ao=e=>e.split(/('(?:[^']|'')*'|(?<!")\b(?:UPDATE|SET|DELETE FROM|WHERE|AND|IS NULL|IS|NULL)\b(?!"))/),
tt=e=>typeof e=="number"||typeof e=="bigint"||e instanceof ie,W=e=>/^[a-z_][a-z0-9_]*$/i.test(e)&&!Qa.has(e.toLowerCase())?e:`"${e.replaceAll('"','""')}"`,Qa=new Set(
`abort action add after all alter always analyze and as asc attach autoincrement before begin between by cascade case cast check collate column commit
  conflict constraint create cross current current_date current_time current_timestamp database default deferrable deferred delete desc detach distinct
  do drop each else end escape except exclude exclusive exists explain fail filter first following for foreign from full generated glob group groups
  having if ignore immediate in index indexed initially inner insert instead intersect into is isnull join key last left like limit match materialized
  natural no not nothing notnull null nulls of offset on or order others outer over partition plan pragma preceding primary query raise range recursive
  references regexp reindex release rename replace restrict returning right rollback row rows savepoint select set table temp temporary then ties to
  transaction trigger unbounded union unique update using vacuum values view virtual when where window with without`.split(/\s+/));async function qo(e){let t=new Uint8Array(await e.slice(0,16).arrayBuffer());if(t.length===0)throw new Error("The file is empty.");if(t[0]===31&&t[1]===139)throw new Error(
"This file is compressed with gzip. Decompress it first.");if(new TextDecoder().decode(t)==="SQLite format 3\0")return"SQLite file";if(t.includes(0))throw new Error(
"This is neither a SQLite file nor SQL text.");return"SQL text"}var nr=(e,t)=>e==="SQLite file"&&t===1?"/boot":"/db/load";function Do(e,t,n,r,a){return new Promise(
(s,i)=>{let l=new XMLHttpRequest;l.open("POST",n),l.setRequestHeader("content-type",t==="SQLite file"?"application/octet-stream":"text/plain"),l.setRequestHeader(
"x-quorlite-console","1");for(let[u,f]of Object.entries(Jn()))l.setRequestHeader(u,f);l.upload.onprogress=({loaded:u,total:f})=>r({sent:u,total:f,isSent:!1}),l.
upload.onload=()=>r({sent:e.size,total:e.size,isSent:!0}),l.onerror=()=>i(new Error("The connection to the node was lost. Check whether the data was restored be\
fore you retry.")),l.onabort=()=>i(new Error("Upload canceled. The database was not changed.")),l.onload=()=>{let u=l.responseText.trim();if(l.status<200||l.status>
299)return i(new Error(u||`The node returned HTTP ${l.status}.`));let f=rr(u);return f?i(new Error(f)):s()},a.addEventListener("abort",()=>l.abort()),l.send(e)})}
function rr(e){if(!e)return;let{error:t,results:n=[]}=JSON.parse(e);return t??n.find(r=>r.error)?.error}var or=2e4,Oo=({index:e,time:t})=>({at:String(e-1),description:`before entry ${$(e)}`,time:Date.parse(t)}),Io=e=>({at:new Date(e).toISOString(),description:`at ${Tt(
e)}`,time:e}),sr=({at:e},t)=>`/db/backup?at=${encodeURIComponent(e)}${t?`&fmt=sql&tables=${encodeURIComponent(t)}`:""}`,Ja=e=>new Date(e-new Date(e).getTimezoneOffset()*
6e4).toISOString().slice(0,19);function Xa({entries:e,restorePoint:t,setRestorePoint:n}){let r=e.map(f=>Date.parse(f.time)),[a,s]=[r[0]??0,r.at(-1)??0],i=Math.max(
1e3,s-a),l=f=>`${(Math.min(1,Math.max(0,(f-a)/i))*100).toFixed(2)}%`;return o("div",{"aria-hidden":"true",children:[o("div",{class:"timeline",onClick:f=>{let c=f.
currentTarget.getBoundingClientRect();n(Io(Math.round(a+(f.clientX-c.left)/c.width*i)))},children:[r.map(f=>o("i",{style:{left:l(f)}})),t&&o("b",{style:{left:l(
t.time)}})]}),o("p",{class:"ends soft",children:[o("span",{children:Tt(a)}),o("span",{children:Tt(s)})]})]})}async function Ya(e,t){let n=await(await Y(sr(t,e))).
blob(),r=`PRAGMA foreign_keys=OFF;
DROP TABLE IF EXISTS ${W(e)};
`,a=await Y("/db/load",{method:"POST",headers:{"content-type":"text/plain"},body:new Blob([r,n])}),s=rr((await a.text()).trim());if(s)throw new Error(`${s}
No changes were made.`);J(`Restored ${e} to its state ${t.description}.`),await re()}function Za(e,t){oe.value={title:`Restore table ${e}?`,lines:[`The table is\
 restored to its state ${t.description}. All later changes to it are lost.`,"Other tables are not affected. The node has to reconstruct the earlier state first,\
 which may take a while.",o(S,{children:[o("a",{href:`/db/backup?fmt=sql&tables=${encodeURIComponent(e)}`,download:`${e}-now.sql`,children:"Download the current\
 table"})," ","first."]})],request:{method:"POST",path:"/db/load",type:"text/plain",body:`@${e}.sql`},confirmLabel:"Restore table",kind:"danger",permission:"loa\
d",run:()=>Ya(e,t)}}function ei({restorePoint:e}){let[t,n]=_(""),[r,a]=_({text:"",error:"",busy:!1});P(()=>a({text:"",error:"",busy:!1}),[e.at,t]);let s=async()=>{
a({text:"",error:"",busy:!0});try{let i=await(await Y(sr(e,t))).text(),l=i.length>or?`
\u2026 and ${$(i.length-or)} more characters. Download the database to see everything.`:"";a({text:i.slice(0,or)+l,error:"",busy:!1})}catch(i){a({text:"",error:i.
message,busy:!1})}};return o("section",{class:"restore-point","aria-label":"Restore point",children:[o("h3",{children:["The database ",e.description]}),o("p",{children:[
o("a",{class:"button",href:sr(e),download:"before.sqlite3",children:"Download database"}),o("span",{class:"soft",children:"or one table:"}),o("input",{"aria-lab\
el":"Table",list:"past-tables",placeholder:"name",value:t,onInput:i=>n(i.currentTarget.value.trim())}),o("datalist",{id:"past-tables",children:(I.value?.tables??
[]).filter(i=>i.type==="table").map(i=>o("option",{value:i.name}))}),o("button",{class:"plain",disabled:!t||r.busy,onClick:s,children:"Preview"}),q("load")&&o("\
button",{class:"plain",disabled:!t,onClick:()=>Za(t,e),children:"Restore table\u2026"})]}),r.busy&&o("p",{class:"soft delayed",children:"Reconstructing the data\
base\u2026"}),r.error&&o("p",{class:"error",role:"alert",children:r.error}),r.text&&o("pre",{tabIndex:0,children:r.text})]})}function Uo(){let[e,t]=_(null),[n,r]=_(
""),[a,s]=_(""),[i,l]=_(""),[u,f]=_(null),c=async()=>{let d=new URLSearchParams({contains:a});i&&d.set("at",new Date(i).toISOString());try{t(await _e(`/quorlite\
/archive?${d}`)),r("")}catch(h){t(null),r(h.message)}};P(()=>{c()},[]);let m=d=>{f(d),l(Ja(d.time))},p=e?.entries??[];return o("section",{class:"archive",children:[
o("h2",{children:"Point-in-time recovery"}),o("form",{onSubmit:d=>{d.preventDefault(),c()},children:[o("label",{children:["Statements containing ",o("input",{placeholder:"\
DELETE FROM customers",value:a,onInput:d=>s(d.currentTarget.value)})]}),o("label",{children:["in the hour before ",o("input",{type:"datetime-local",step:"1",value:i,
onInput:d=>l(d.currentTarget.value)})]}),o("button",{class:"plain",children:"Find"}),o("button",{type:"button",class:"plain",disabled:!i,onClick:()=>f(Io(Date.parse(
i))),children:"Use this time"})]}),n&&o("p",{class:"error",role:"alert",children:n}),!e&&!n&&o("p",{class:"soft delayed",children:"Loading\u2026"}),e&&p.length===
0&&o("p",{class:"soft",children:"No matching statements in that hour."}),p.length>1&&o(Xa,{entries:p,restorePoint:u,setRestorePoint:m}),p.length>0&&o("ol",{class:"\
entries",tabIndex:0,"aria-label":"Log entries, newest first",children:[p.toReversed().map(d=>o("li",{children:[o("span",{class:"num",children:Tt(Date.parse(d.time))}),
o("code",{children:[d.has_error&&o("b",{class:"failed",children:"Returned an error"})," ",d.text]}),o("button",{"aria-pressed":u?.at===Oo(d).at,onClick:()=>f(Oo(
d)),children:"Before this\u2026"})]})),e?.has_more&&o("li",{class:"soft",children:"There are older entries. Narrow the search or choose an earlier time."})]}),u&&
o(ei,{restorePoint:u})]})}function ti(e){let t=R.value?.last_backup_time;if(!e)return{level:"",title:"Automatic backups are disabled.",text:`Start each node with -auto-backup FILE, and t\
he leader will upload backups automatically. Set "continuous": true in that file to enable point-in-time recovery. Alternatively, run the command below from cro\
n.${t?` The last backup was taken from this node at ${Je(Date.parse(t))}.`:""}`};let n=e.upload_interval??"",r=`The leader uploads a backup to ${e.upload_destination}\
 every ${z(Rt(n))}.`,{archive:a}=e;if(a?.last_error)return{level:"warn",title:`The log archive is behind${a.recoverable_until?`: it ends at ${Je(Date.parse(a.recoverable_until))}`:
""}.`,text:`${a.last_error}. ${r}`};if(a?.recoverable_until){let f=(Date.now()-Date.parse(a.recoverable_until))/1e3;return{level:"",title:"Point-in-time recover\
y is available.",text:`You can restore to any time up to ${z(f)} ago. The leader archives every write to ${e.upload_destination}.`}}let s=Date.parse(e.last_upload_time??
"");if(e.last_error)return{level:"warn",title:`The last backup failed${s>0?`; the last successful backup was at ${Je(s)}`:""}.`,text:`${e.last_error}. ${r}`};if(!(s>
0))return{level:fe.value?"warn":"",title:fe.value?"No backup has been taken yet.":"Backups are taken by the leader.",text:r};let i=(Date.now()-s)/1e3,l=(R.value?.
store.raft?.applied_index??0)-Number(e.last_index??0),u=l>0?`${G(l,"log entry has","log entries have")} been written since the last backup.`:"Nothing has been w\
ritten since the last backup.";return{level:e.overdue?"warn":"",title:`Backed up ${z(i)} ago.`,text:`${r} ${u}`}}var Ho=[{format:"file",name:"SQLite file",query:""},
{format:"vacuum",name:"SQLite file, vacuumed",query:"vacuum"},{format:"delete",name:"SQLite file in DELETE journal mode",query:"fmt=delete"},{format:"sql",name:"\
SQL text",query:"fmt=sql"}];function ni(){let[e,t]=_("file"),[n,r]=_({gzip:!1,local:!1}),[a,s]=_([]),i=(Pe.value?.get("quorlite_database_bytes")??0)+(Pe.value?.
get("quorlite_wal_bytes")??0),l={file:i?`${$t(i)}, as stored on disk`:"as stored on disk",vacuum:"smaller; needs disk space for a second copy on the node",delete:"\
can be opened from a read-only directory",sql:"all or selected tables"},u=[Ho.find(m=>m.format===e)?.query,n.gzip&&"compress",n.local&&"noleader",e==="sql"&&a.length>
0&&`tables=${a.map(encodeURIComponent).join()}`].filter(Boolean),f=`backup.${e==="sql"?"sql":"sqlite3"}${n.gzip?".gz":""}`,c=`/db/backup${u.length?`?${u.join("&")}`:
""}`;return o("section",{children:[o("h2",{children:"Download"}),Ho.map(({format:m,name:p})=>o("label",{class:"choice",children:[o("input",{type:"radio",name:"f\
orm",checked:m===e,onChange:()=>t(m)}),o("b",{children:p}),o("span",{children:l[m]})]})),e==="sql"&&o("fieldset",{class:"tables",children:[o("legend",{children:"\
Only these tables"}),(I.value?.tables??[]).filter(m=>m.type==="table").map(({name:m})=>o("label",{children:[o("input",{type:"checkbox",checked:a.includes(m),onChange:p=>s(
p.currentTarget.checked?[...a,m]:a.filter(d=>d!==m))})," ",m]}))]}),o("label",{class:"choice",children:[o("input",{type:"checkbox",checked:n.gzip,onChange:m=>r(
{...n,gzip:m.currentTarget.checked})}),o("b",{children:"gzip"}),o("span",{children:"decompress the file before you restore it"})]}),o("label",{class:"choice",children:[
o("input",{type:"checkbox",checked:n.local,onChange:m=>r({...n,local:m.currentTarget.checked})}),o("b",{children:"From this node"}),o("span",{children:"bypasses\
 the leader; may be missing the latest writes"})]}),o("p",{children:o("a",{class:"button",href:c,download:f,children:"Download"})})]})}function ri({upload:e,cancel:t}){
let{file:n,kind:r,startedAt:a,progress:s}=e,i=(Date.now()-a)/1e3,l=s.sent>0?i*(s.total-s.sent)/s.sent:0;return o("div",{class:"upload",role:"status",children:[o(
"p",{children:[o("b",{children:n.name})," ",o("span",{class:"soft",children:r})]}),o("progress",{max:s.total||1,value:s.sent,"aria-label":"Upload progress"}),o(
"p",{class:"num soft",children:[s.isSent?`Uploaded ${$t(s.total)}. Validating\u2026`:`${$t(s.sent)} of ${$t(s.total)}, about ${z(l)} left`,!s.isSent&&o("button",
{onClick:t,children:"Cancel"})]})]})}function oi(){let[e,t]=_(null),[n,r]=_(""),[a,s]=_(!1),i=H(null),l=H(null),u=B.value.length,f=async(p,d)=>{let h=Date.now();
l.current=new AbortController;let g=v=>t({file:p,kind:d,startedAt:h,progress:v});g({sent:0,total:p.size,isSent:!1});try{await Do(p,d,nr(d,u),g,l.current.signal),
J(d==="SQL text"?`Executed ${p.name}.`:`Restored the database from ${p.name}.`),location.hash="data"}catch(v){r(v.message)}t(null)},c=async p=>{if(r(""),!!p)try{
let d=await qo(p),h=u===1?"this node":u?`all ${u} nodes`:"all nodes";oe.value={title:d==="SQL text"?`Run ${p.name}?`:`Replace the database with ${p.name}?`,lines:[
d==="SQL text"?`The script runs atomically on ${h}. The tables that it creates must not exist yet.`:`All current data will be overwritten on ${h}.`,o(S,{children:[
o("a",{href:"/db/backup",download:"before.sqlite3",children:"Download a backup of the current data"})," ","first."]})],request:{method:"POST",path:nr(d,u),body:`\
@${p.name}`},confirmLabel:d==="SQL text"?"Run script":"Replace",kind:"danger",permission:"load",run:async()=>{f(p,d)}}}catch(d){r(d.message)}};return o("section",
{children:[o("h2",{children:"Restore from a file"}),e?o(ri,{upload:e,cancel:()=>l.current?.abort()}):o("div",{class:`upload drop ${a?"over":""}`,onDragOver:p=>(p.
preventDefault(),s(!0)),onDragLeave:()=>s(!1),onDrop:p=>{p.preventDefault(),s(!1),c(p.dataTransfer?.files[0])},children:[o("p",{children:[o("span",{class:"soft",
children:"Drop a SQLite file or SQL text here."}),o("button",{class:"plain",onClick:()=>i.current?.click(),children:"Choose a file\u2026"})]}),o("input",{ref:i,
type:"file",hidden:!0,"aria-label":"File to load",onChange:p=>{c(p.currentTarget.files?.[0]),p.currentTarget.value=""}})]}),n&&o("p",{class:"error",role:"alert",
children:n}),o("p",{class:"soft",children:["Nothing changes until the file is fully uploaded and validated. It then replaces the database on ",u===1?"this node":
u?`all ${$(u)} nodes`:"all nodes","."]})]})}function Bo(){P(()=>{re()},[]);let e=ti(R.value?.auto_backups),t=`curl --fail -o backup.sqlite3 ${location.origin}/d\
b/backup`;return o("section",{class:"page backup",children:[o("div",{class:`headline ${e.level}`,children:o("div",{role:"status",children:[o("h1",{children:R.value?
e.title:"Backup"}),o("p",{children:R.value&&e.text}),R.value&&!R.value.auto_backups&&o("p",{class:"command",children:[o("code",{children:t}),o("button",{onClick:()=>X(
t),children:"Copy"})]})]})}),!N.value&&R.value?.auto_backups&&q("backup")&&o(Uo,{}),!N.value&&o("div",{class:"pair",children:[q("backup")?o(ni,{}):o("p",{class:"\
soft",children:"Downloading backups requires the backup permission."}),q("load")?o(oi,{}):o("p",{class:"soft",children:"Restoring the database requires the load\
 permission."})]})]})}var ar=y(null),si=40,Fo=6;function ai(e){let t=10**Math.floor(Math.log10(e));return[1,1.5,2,3,4,5,6,8,10].map(n=>n*t).find(n=>n>=e*1.02)??t*10}function ii(e,t,n){
let r=de-e.length;return e.map((a,s)=>{if(Number.isNaN(a))return"";let i=s>0&&!Number.isNaN(e[s-1]);return`${i?"L":"M"}${t(r+s).toFixed(1)} ${n(a).toFixed(1)}${i?
"":"h.1"}`}).join("")}function nt({title:e,unit:t,lines:n,format:r=$,minScale:a=1,placeholder:s}){let i=H(null),[l,u]=_({width:400,height:116});ve(()=>{let E=()=>{
let ee=i.current?.querySelector("svg")?.getBoundingClientRect();ee?.width&&u({width:ee.width,height:ee.height})},F=new ResizeObserver(E);return i.current&&F.observe(
i.current),E(),()=>F.disconnect()},[]);let{width:f,height:c}=l,[m,p]=[f-si,c-20],d=ai(Math.max(a*.98,...n.flatMap(E=>E.points.filter(F=>!Number.isNaN(F))))),h=E=>E/
(de-1)*m,g=E=>p-E/d*(p-Fo),v=ar.value,b=E=>E.points[v===null?E.points.length-1:v-(de-E.points.length)]??NaN,k=E=>!Number.isNaN(b(E))||n.every(F=>Number.isNaN(b(
F))),M=E=>E===n.length-1?"c1":"c2",L=E=>{let F=i.current?.getBoundingClientRect();F&&(ar.value=Math.min(de-1,Math.max(0,Math.round((E.clientX-F.left)/m*(de-1)))))},
O=v===null?"now":`${Math.round((de-1-v)*lt/60)} min ago`;return o("figure",{class:"chart",ref:i,onPointerMove:L,onPointerLeave:()=>ar.value=null,children:[o("fi\
gcaption",{children:[o("b",{children:e}),!s&&n.map((E,F)=>k(E)&&o("span",{class:`key ${M(F)} ${n.length===1?"only":""}`,children:[E.name," ",o("em",{children:Number.
isNaN(b(E))?"\u2013":r(b(E))})," ",t]}))]}),s?o("p",{class:"placeholder soft",children:s}):null,o("svg",{role:"img","aria-label":`${e}, last 15 minutes`,children:[
[0,.5,1].map(E=>o("line",{x1:"0",x2:m,y1:Math.round(g(d*E)),y2:Math.round(g(d*E))})),!s&&[.5,1].map(E=>o("text",{x:f,y:Math.round(g(d*E))+4,"text-anchor":"end",
children:r(d*E)})),!s&&n.map((E,F)=>o("path",{class:M(F),d:ii(E.points,h,g)})),v!==null&&!s&&o("line",{class:"cursor",x1:h(v),x2:h(v),y1:Fo,y2:p}),o("text",{class:"\
time",x:"0",y:c-4,children:"15 min ago"}),o("text",{class:"time",x:m,y:c-4,"text-anchor":"end",children:O})]})]})}var jo="application/json";function At(e,t){let{method:n,path:r,type:a,body:s}=e.request,i=async()=>{await Y(r,{method:n,headers:a?{"content-type":a}:{},body:s}),
J(t),await yo()};oe.value={...e,run:i}}function Ko({id:e}){At({title:`Make ${e} the leader?`,lines:[`Writes pause for about a second, until ${e} takes over. No \
writes are lost.`,"Reads at level none are not affected."],request:{method:"POST",path:"/leader?wait",type:jo,body:JSON.stringify({id:e})},confirmLabel:"Transfe\
r leadership",kind:"main",permission:"leader-ops"},`${e} is now the leader.`)}function li(e){if(!e.voter)return"This node is a read replica, so the quorum is no\
t affected.";let t=B.value.filter(i=>i.voter&&i.id!==e.id),n=t.filter(i=>i.reachable).length,r=Math.floor(t.length/2)+1;if(t.length===0)return"This node is the \
only voter. The cluster would no longer accept writes.";if(n<r)return`Only ${n} of the ${t.length} remaining voters are up. The cluster would lose its quorum an\
d no longer accept writes.`;if(t.length===1)return"1 voter will remain. If it fails, the cluster is unavailable.";let a=n-r,s=`${t.length} voters will remain`;return a===
0?`${s}, and ${t.length===2?"both":"all reachable voters"} must stay up to accept writes.`:`${s}, and ${a} of them can fail without losing the quorum.`}function Wo(e){
let{id:t}=e;At({title:`Remove ${t} from the cluster?`,lines:[li(e),`${t} will have to join again to return to the cluster.`],request:{method:"DELETE",path:"/rem\
ove",type:jo,body:JSON.stringify({id:t})},confirmLabel:`Remove ${t}`,kind:"danger",permission:"remove"},`Removed ${t}.`)}function vn(){At({title:"Check all repl\
icas for consistency?",lines:["Each node reads its entire database at low priority. Writes are not blocked.","A node that diverges from the majority is quaranti\
ned and resyncs automatically."],request:{method:"POST",path:"/quorlite/verify"},confirmLabel:"Run check",kind:"main",permission:"snapshot"},"Consistency check \
started.")}function bn(){At({title:`Take a snapshot on ${T.value}?`,lines:[`${T.value} truncates its log up to index ${$(kt.value)}, but keeps some trailing ent\
ries for slow followers.`,"A follower that is further behind has to download a full snapshot."],request:{method:"POST",path:"/snapshot"},confirmLabel:"Take snap\
shot",kind:"main",permission:"snapshot"},`Snapshot taken on ${T.value}.`)}function Vo(){At({title:`Resync ${T.value}?`,lines:[`${T.value} stops serving requests\
 until it has downloaded the database from ${Z.value}.`,"Use this if you know that this node's data is corrupt or has diverged."],request:{method:"POST",path:"/\
quorlite/resync"},confirmLabel:"Resync",kind:"danger",permission:"load"},`${T.value} is resyncing.`)}var qt=y(null);function Te(e){let t=n=>{let r=n.currentTarget;n.stopPropagation(),qt.value=qt.value?.button===r?null:{actions:e.actions(),anchor:r.getBoundingClientRect(),
button:r}};return o("button",{type:"button",class:e.class,"aria-haspopup":"menu","aria-label":e.label,onClick:t,children:e.children})}var _n=()=>o("svg",{viewBox:"\
0 0 16 16","aria-hidden":"true",children:[3,8,13].map(e=>o("circle",{class:"fill",cx:e,cy:"8",r:"1.3"}))});function Go(){let e=H(null),t=qt.value;if(P(()=>{let s=()=>qt.
value=null;return addEventListener("click",s),addEventListener("resize",s),()=>{removeEventListener("click",s),removeEventListener("resize",s)}},[]),P(()=>e.current?.
querySelector("[role=menuitem]")?.focus(),[t]),!t)return null;let n=s=>{let i=[...e.current?.querySelectorAll("[role=menuitem]")??[]],l={ArrowDown:1,ArrowUp:-1}[s.
key];(s.key==="Escape"||s.key==="Tab")&&(qt.value=null,t.button.focus()),l&&(s.preventDefault(),i.at((i.indexOf(document.activeElement)+l)%i.length)?.focus())},
r=t.anchor.bottom+t.actions.length*28+16<innerHeight,a={right:`${Math.max(8,innerWidth-t.anchor.right)}px`,...r?{top:`${t.anchor.bottom+4}px`}:{bottom:`${innerHeight-
t.anchor.top+4}px`}};return o("div",{class:"menu",role:"menu",ref:e,style:a,onKeyDown:n,children:t.actions.map(({name:s,red:i,href:l,run:u})=>l?o("a",{role:"men\
uitem",tabIndex:-1,href:l,children:s}):o("button",{type:"button",role:"menuitem",tabIndex:-1,class:i?"red":"",onClick:u,children:s}))})}var ui=5.2,ir=10,Dt=e=>`calc((100% - 7px) * ${Math.max(0,1-Math.log10(Math.max(1,e/ir))/ui).toFixed(4)})`,Re=(e,t="")=>`${e.api_addr??""}/console/${t}`,ci=e=>(e.
api_addr??"").replace(/^https?:\/\//,"");function di(e){return e.reachable?e.quarantine?"quarantined":e.leader?"leader":e.voter||e.catching_up?"":"replica":"unr\
eachable"}function fi({member:e,lag:t}){let n=di(e);return o("div",{class:"track",role:"cell",children:[(t??0)>ir&&o("i",{class:`gap ${n==="unreachable"?"unreac\
hable":""}`,style:{left:Dt(t??0)}}),o("i",{class:`dot ${n} ${t===void 0?"unknown":""}`,style:{left:Dt(t??0)}})]})}function pi({member:e}){return e.reachable?e.quarantine?
o("span",{class:"state",children:"quarantined"}):e.leader?o(S,{children:"leader"}):e.id===T.value&&R.value?.store.raft?.state==="Candidate"?o(S,{children:"candi\
date"}):o(S,{children:e.catching_up?"joining as voter":e.voter?"voter":"read replica"}):o("span",{class:"state",children:"unreachable"})}function mi(e){let t=St.
get(e.id);if(!t)return"";let n=`since ${new Date(t.since).toLocaleTimeString([],{hour:"2-digit",minute:"2-digit",hour12:!1})}`;return e.quarantine?`${e.quarantine.
replace(/\.$/,"")}, ${n}. The node ${e.voter?"still votes, but ":""}serves no reads until it has resynced. If this happens again, check its disk and memory.`:`${/refused/i.
test(e.error??"")?"Connection refused":"No response"} ${n}. Restart the node, and it will catch up automatically.${Z.value?" Remove it only if the machine is pe\
rmanently lost.":""}`}function hi(e){let t=e.reachable&&e.id!==T.value?[{name:"Open console",href:Re(e)}]:[],n=e.voter&&e.reachable&&!e.quarantine&&!e.leader&&Z.
value&&q("leader-ops");return[...t,...n?[{name:"Make leader\u2026",run:()=>Ko(e)}]:[],...e.id===T.value&&!e.leader&&q("load")?[{name:"Resync\u2026",red:!0,run:Vo}]:
[],...q("remove")&&Z.value?[{name:"Remove\u2026",red:!0,run:()=>Wo(e)}]:[]]}function gi({member:e,gridRow:t}){let n=Et(e),r=(n??0)>er,a=n!==void 0&&e.reachable&&
!e.quarantine&&!N.value,s=r?pn(e.id):void 0,i=e.reachable?e.quarantine?"warn":"":"critical",l=mi(e),u=N.value?[]:hi(e);return o("div",{class:`node ${i} ${(n??0)>
ir?"":"caught-up"}`,role:"row",style:{gridRow:t},children:[o("b",{class:"name",role:"cell",children:[e.id,e.id===T.value&&o("span",{class:"faint",children:" thi\
s node"})]}),o("span",{role:"cell",class:`role ${e.leader?"leader":""}`,children:o(pi,{member:e})}),o("span",{class:"address",role:"cell",children:e.api_addr?o(
"a",{href:Re(e),children:ci(e)}):o("span",{class:"faint",children:"\u2013"})}),o(fi,{member:e,lag:n}),o("span",{role:"cell",class:"behind num",children:[s!==void 0&&
o("span",{class:"soft",children:[z(s)," left"]}),(n??0)>=100?$(n??0):o("span",{class:"faint",children:a?"up to date":"unknown"})]}),o("span",{role:"cell",class:"\
time num",children:e.id!==T.value&&e.time!==void 0?mn(e.time):"\u2013"}),o("span",{role:"cell",class:"version num",children:e.version.replace(/^v/,"")||"\u2013"}),
o("span",{role:"cell",class:"more-cell",children:u.length>0&&o(Te,{label:`Actions for ${e.id}`,class:"icon",actions:()=>u,children:o(_n,{})})}),l&&o("p",{class:"\
reason",role:"cell",children:l})]})}var vi=[[1e4,"10,000"],[1e3,"1,000"],[100,"100"]];function zo(){let e=R.value?.store.raft?.purged_index??0,t=kt.value-e,n=e>
0&&t>2e4;return o("div",{class:"nodes",role:"table","aria-label":"Nodes",children:[o("div",{class:"head",role:"row",style:{gridRow:1},children:[o("span",{role:"\
columnheader",children:"Node"}),o("span",{role:"columnheader",children:"Role"}),o("span",{role:"columnheader",children:"Console"}),o("div",{class:"track scale",
role:"columnheader",children:[n&&o("span",{class:"old",style:{right:`calc(100% - ${Dt(t)} + 8px)`},children:"needs a snapshot"}),vi.map(([r,a])=>o("span",{style:{
left:Dt(r)},children:a})),o("span",{class:"last",children:"entries behind"})]}),o("span",{role:"columnheader",class:"num",children:"Lag"}),o("span",{role:"colum\
nheader",class:"num",children:"Latency"}),o("span",{role:"columnheader",class:"num",children:"Version"}),o("span",{role:"columnheader",children:o("span",{class:"\
sr-only",children:"Actions"})})]}),o("i",{class:"log","aria-hidden":"true",style:{gridRow:`1 / ${B.value.length+2}`},children:e>0&&o("i",{style:{width:Dt(t)}})}),
B.value.map((r,a)=>o(gi,{member:r,gridRow:a+2},r.id))]})}function yn(){let e=Pe.value,t=e?.get("quorlite_disk_free_bytes");return So({localId:T.value,leader:Z.value,members:B.value,status:R.value,offlineSince:N.value,
isStatusDenied:Me.value,disk:t===void 0?null:{free:t,watermark:e?.get("quorlite_disk_watermark_bytes")??0},lagOf:Et,catchUpSeconds:pn})}function lr(){let e=B.value.
filter(t=>t.id!==T.value&&t.reachable&&t.api_addr);return e.length===0?null:o(S,{children:[" ","Try another node's console:"," ",e.map((t,n)=>o(S,{children:[n>0&&
", ",o("a",{href:Re(t,location.hash),children:t.id})]})),"."]})}function bi(){let e=yn(),t=R.value?.store.open&&!N.value,n=`quorlited -node-id n2 -join ${R.value?.
store.addr} data2`,r=B.value.length===1&&!e.level;return o("div",{class:`headline ${e.level} ${R.value?"":"delayed"}`,children:[o("div",{role:"status",children:[
o("h1",{children:e.title}),o("p",{children:[e.text,e.showOtherConsoles&&o(lr,{})]}),r&&o("p",{class:"command",children:[o("code",{children:n}),o("button",{onClick:()=>X(
n),children:"Copy"})]})]}),t&&o("div",{class:"actions",children:q("snapshot")&&o(S,{children:[o("button",{class:"plain",onClick:vn,children:"Check consistency\u2026"}),
o("button",{class:"plain",onClick:bn,children:"Take snapshot\u2026"})]})})]})}var _i=e=>e<10?e.toFixed(1):$(e);function Qo(e){let[t,n]=e>=1e9?["GB",1e9]:["MB",1e6];
return{unit:t,format:r=>(r/n).toFixed(e/n<100?t==="GB"?2:1:0)}}function yi(){let e=ze.value,t=u=>e.map(u),n=(...u)=>Math.max(0,...e.flatMap(f=>u.map(c=>c(f))).filter(
f=>f>0)),r=[...new Set(e.flatMap(u=>Object.keys(u.lag)))].sort(),a=Qo(n(u=>u.database,u=>u.log)),s=Qo(n(u=>u.memory)),i=B.value.find(u=>u.leader),l=fe.value?null:
i?o(S,{children:["Measured on ",o("a",{href:Re(i),children:"the leader"})]}):"Measured on the leader";return o("div",{class:"charts",children:[o(nt,{title:"Writ\
es",unit:"/s",lines:[{points:t(u=>u.writes)}],minScale:10}),o(nt,{title:"Reads",unit:"/s",lines:[{points:t(u=>u.reads)}],minScale:10}),o(nt,{title:"Write latenc\
y",unit:"ms",lines:[{name:"p50",points:t(u=>u.p50)},{name:"p99",points:t(u=>u.p99)}],format:_i,minScale:5,placeholder:l}),o(nt,{title:"Replication lag",unit:"en\
tries",lines:(r.length?r:[""]).map(u=>({name:u||T.value,points:t(f=>f.lag[u]??NaN)})),minScale:100}),o(nt,{title:"Disk",unit:a.unit,lines:[{name:"log",points:t(
u=>u.log)},{name:"database",points:t(u=>u.database)}],format:a.format,minScale:1e6}),o(nt,{title:"Memory",unit:s.unit,lines:[{points:t(u=>u.memory)}],format:s.format,
minScale:1e6})]})}function wi(){let[e,t]=[Zn.value,Pe.value],n=fe.value&&e&&t&&e!==t?ho(e,t):[],r=n.reduce((s,i)=>s+i.ms,0);if(r===0)return null;let a=s=>s<10?s.
toFixed(2):$(s);return o("div",{class:"stages",children:[o("h2",{children:["An average write takes ",a(r)," ms"]}),o("ol",{children:n.map((s,i)=>o("li",{class:`\
s${i} ${s.ms<r*.08?"small":""}`,style:{flex:`${s.ms/r} 0 0`},title:`${a(s.ms)} ms ${s.name}`,children:[o("b",{children:a(s.ms)})," ",s.name]}))})]})}var Jo=[["H\
TTP",e=>e.http],["Cluster",e=>({...e.cluster,mux:e.mux})],["Raft",e=>e.store.raft],["SQLite",e=>e.store.sqlite3],["Store",e=>Object.fromEntries(Object.entries(e.
store).filter(([t])=>!["raft","sqlite3","snapshot_store","nodes"].includes(t)))],["Snapshots",e=>e.store.snapshot_store],["System",e=>({...e.os,...e.runtime,...e.
build,...e.node})]];function xi({tree:e}){let t=[],n=(r,a)=>{if(a!==null&&typeof a=="object"&&!Array.isArray(a))for(let[s,i]of Object.entries(a))n(r?`${r}.${s}`:
s,i);else t.push([r,typeof a=="string"?a:JSON.stringify(a)])};return n("",e),o("dl",{children:t.map(([r,a])=>o("div",{children:[o("dt",{children:r}),o("dd",{children:a||
"\u2013"})]}))})}function Si(){let[e,t]=_(""),n=R.value;if(!n)return null;let r=JSON.stringify(n,null,2),a=Jo.find(([s])=>s===e);return o("section",{class:"more",
children:[o("p",{children:[o("span",{class:"faint",children:["Details for ",T.value]}),[...Jo.map(([s])=>s),"Status as JSON"].map(s=>o("button",{class:"link","a\
ria-expanded":e===s,onClick:()=>t(e===s?"":s),children:s}))]}),a&&o(xi,{tree:a[1](n)}),e==="Status as JSON"&&o(S,{children:[o("button",{class:"plain",onClick:()=>X(
r),children:"Copy"}),o("pre",{tabIndex:0,children:r})]})]})}function Xo(e,{percent:t,seconds_left:n}){return`${e} ${t}% done${n===null?"":`, about ${z(n)} left`}`}
function ki(){let{verification:e,hashing:t}=R.value?.store.divergence??{},n=t?` \xB7 ${Xo("hashing",t)}`:"";return e?.running?` \xB7 ${Xo("consistency check",e.
running)}${n}`:e?.error?` \xB7 consistency check incomplete: ${e.error}${n}`:e?.last?` \xB7 consistency checked ${z(e.age_seconds)} ago${n}`:n}function Yo(){let e=R.
value,t=e?.store.raft;return o("section",{class:`page cluster ${N.value?"stale":""}`,children:[o(bi,{}),e?.store.open&&o(S,{children:[o(zo,{}),o("div",{class:"p\
art",children:[o("h2",{children:T.value}),o("span",{class:"soft",children:["up ",z(Rt(e.node.uptime))," \xB7 HTTP ",e.cluster?.api_addr," \xB7 Raft ",e.store.addr,
" \xB7 term ",t?.term,ki()]})]}),o(yi,{}),o(wi,{}),o(Si,{})]})]})}function wn({disabled:e=!1}){return o("label",{class:"pick",title:"Enforce foreign keys, and run actions such as ON DELETE CASCADE, for writes from this tab",children:[
o("input",{type:"checkbox",checked:Nt.value,disabled:e,onChange:t=>Nt.value=t.currentTarget.checked})," Foreign keys"]})}var xn=()=>Nt.value?["Foreign keys are \
enforced, so ON DELETE actions can also delete or change rows in other tables."]:[];function ct(e){if(/^null$/i.test(e.trim()))return null;if(/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(e.trim()))return new ie(Ei(e.trim()));let t=/^x'((?:[0-9a-f]{2})*)'$/i.
exec(e.trim());if(t)return Uint8Array.from(t[1]?.match(/../g)??[],r=>parseInt(r,16));let n=/^'(.*)'$/s.exec(e);return n?(n[1]??"").replaceAll("''","'"):e}var Ei=e=>e.
replace(/^\+/,"").replace(/^(-?)0+(?=\d)/,"$1").replace(/^(-?)\./,"$10.").replace(/\.(?=e|$)/i,".0");function Zo(e){let t=ct(e);return t===null?"NULL":t instanceof
ie?"number":t instanceof Uint8Array?"blob":"text"}var ur=e=>e.parameters.map((t,n)=>t==="?"?`?${n+1}`:t);function es(e,t){let n=ur(e).map(a=>ct(t[a]??""));return e.
parameters.length>0&&e.parameters.every(a=>!a.startsWith("?"))?{sql:e.sql,named:Object.fromEntries(e.parameters.map((a,s)=>[a.slice(1),n[s]??null]))}:{sql:e.sql,
values:n}}var Oe=26,ts=3,Ci=100,dr=360,$i=64,Ti=15e6,Ri=0,cr=document.createElement("canvas").getContext("2d");function Li(e){return cr?(cr.font="600 12px system-ui, sans\
-serif",Math.ceil(cr.measureText(e).width)+28):dr}var Sn=class{constructor(t){this.options=t;this.element.className="grid",this.element.tabIndex=0,this.element.
setAttribute("role","grid"),this.element.setAttribute("aria-label",t.label),this.#r.className="grid-head",this.#r.setAttribute("role","row"),this.#a.className="\
grid-space",this.#a.setAttribute("role","rowgroup"),this.element.append(this.#r,this.#a),this.element.addEventListener("scroll",()=>this.render(),{passive:!0}),
this.element.addEventListener("click",n=>this.#v(n)),this.element.addEventListener("dblclick",()=>t.open?.(this.rowAt(this.#t[0]),this.#t[1])),this.element.addEventListener(
"keydown",n=>this.#y(n)),this.#f.observe(this.element)}options;element=document.createElement("div");#r=document.createElement("div");#a=document.createElement(
"div");#i=new Map;#e=0;#o=null;#s=-1;#n=!1;#t=[0,0];#l=[];#u=[];#f=new ResizeObserver(()=>this.render());#d=`grid-${++Ri}`;destroy(){this.#f.disconnect()}rowAt(t){
return this.#o?.[t]??t}setRowCount(t){let n=this.#e===0||t<this.#e;t<this.#e&&(this.#o=null),this.#e=t,n&&this.#h(),this.element.setAttribute("aria-rowcount",String(
t+1)),this.#a.style.height=`${Math.min(Ti,t*Oe)}px`,this.#o&&this.#o.length!==t&&this.#m(),this.render()}#h(){let{columns:t,value:n,numbered:r=!0}=this.options,
a=Math.min(Ci,this.#e),s=Array.from({length:a},(h,g)=>g);this.#u=t.map((h,g)=>{let v=s.map(b=>n(b,g)).filter(b=>b!==null);return this.options.numeric?.[g]??(v.length>
0&&v.every(tt))});let i=t.map(h=>Math.min(dr,Li(this.options.sortable?`${h} \u2193`:h)));this.#l=i.map((h,g)=>{let v=Math.max(...s.map(b=>$e(n(b,g)).length),4);
return Math.round(Math.min(dr,Math.max(56,h,v*7.3+26)))});let l=r?64:12,u=this.#l.at(-1)??0,f=this.#l.reduce((h,g)=>h+g,l)-u,c=Math.min(u,Math.max($i,i.at(-1)??
0)),m=f+c<=this.element.clientWidth?c:u,p=this.#u.at(-1)?`${u}px`:"1fr",d=this.#l.slice(0,-1).map(h=>`${h}px`);this.element.style.setProperty("--columns",[`${l}\
px`,...d,`minmax(${m}px, ${p})`].join(" ")),this.element.style.setProperty("--least",`${f+m}px`),this.#p()}#p(){let t=this.options.columns.map((n,r)=>{let a=document.
createElement("div");a.setAttribute("role","columnheader"),a.className=this.#u[r]?"num":"";let s=document.createElement(this.options.sortable?"button":"span");return s instanceof
HTMLButtonElement&&(s.tabIndex=-1),s.textContent=n,s.title=n,s.dataset.column=String(r),a.append(s),r===this.#s&&(a.setAttribute("aria-sort",this.#n?"descending":
"ascending"),s.insertAdjacentText("beforeend",this.#n?" \u2193":" \u2191")),a});this.#r.replaceChildren(document.createElement("span"),...t)}#g(t){let{columns:n,
value:r,mark:a,link:s,numbered:i=!0}=this.options,l=this.rowAt(t),u=document.createElement("div");u.className=`grid-row ${a?.(l,-1)??""}`,u.setAttribute("role",
"row"),u.setAttribute("aria-rowindex",String(t+2)),u.style.top=`${t*Oe}px`;let f=document.createElement("span");f.className="grid-number",i&&(f.textContent=$(t+
1)),u.append(f);for(let c=0;c<n.length;c++){let m=r(l,c),p=document.createElement("span"),d=t===this.#t[0]&&c===this.#t[1];p.setAttribute("role","gridcell"),p.className=
`${m===null?"null":this.#u[c]?"num":""} ${a?.(l,c)??""} ${d?"at":""}`,p.dataset.cell=`${t},${c}`,d&&(p.id=`${this.#d}-at`);let h=m===null?void 0:s?.(l,c);if(h){
let g=document.createElement("a");g.href=h,g.tabIndex=-1,g.textContent=$e(m),p.append(g)}else p.textContent=$e(m);u.append(p)}return u}render(t=!1){let n=Math.max(
0,Math.floor(this.element.scrollTop/Oe)-ts),r=Math.min(this.#e,n+Math.ceil(this.element.clientHeight/Oe)+2*ts);for(let[s,i]of this.#i)!t&&s>=n&&s<r||(i.remove(),
this.#i.delete(s));let a=document.createDocumentFragment();for(let s=n;s<r;s++){if(this.#i.has(s))continue;let i=this.#g(s);this.#i.set(s,i),a.append(i)}this.#a.
append(a),this.#e>0&&this.element.setAttribute("aria-activedescendant",`${this.#d}-at`)}#v(t){let n=t.target,r=n.closest("[data-cell]")?.dataset.cell,a=n.closest(
"button[data-column]")?.dataset.column;r&&this.select(...r.split(",").map(Number)),a&&this.#_(Number(a))}select(t,n){let r=this.#t;this.#t=[Math.min(this.#e-1,Math.
max(0,t)),Math.min(this.options.columns.length-1,Math.max(0,n))],this.#b(),r[0]!==this.#t[0]&&this.options.selected?.(this.rowAt(this.#t[0])),this.render(),this.#c(
...r)?.classList.remove("at"),this.#c(...r)?.removeAttribute("id");let a=this.#c(...this.#t);a?.classList.add("at"),a&&(a.id=`${this.#d}-at`)}#c(t,n){return this.#i.
get(t)?.querySelector(`[data-cell="${t},${n}"]`)}#b(){let[t,n]=this.#t,r=t*Oe,[a,s]=[this.#r.offsetHeight,this.element.clientHeight];r<this.element.scrollTop&&(this.
element.scrollTop=r),r+Oe>this.element.scrollTop+s-a&&(this.element.scrollTop=r+Oe-s+a);let i=this.#l.slice(0,n).reduce((u,f)=>u+f,this.options.numbered===!1?12:
64),l=this.#l[n]??0;i<this.element.scrollLeft&&(this.element.scrollLeft=n===0?0:i),i+l>this.element.scrollLeft+this.element.clientWidth&&(this.element.scrollLeft=
i+l-this.element.clientWidth)}#_(t){this.#s===t&&this.#n?[this.#s,this.#n]=[-1,!1]:[this.#s,this.#n]=[t,this.#s===t],this.#m(),this.#p(),this.render(!0)}#m(){let t=this.#s;
if(t<0){this.#o=null;return}let n=i=>i===null?0:tt(i)?1:typeof i=="string"?2:3,r=Array.from({length:this.#e},(i,l)=>this.options.value(l,t)),a=Uint8Array.from(r,
n),s=this.#n?-1:1;this.#o=Int32Array.from({length:this.#e},(i,l)=>l).sort((i,l)=>{let[u,f]=[r[i],r[l]],c=(a[i]??0)-(a[l]??0);return c?c*s:u<f?-s:u>f?s:i-l})}#y(t){
if(t.target!==this.element)return;let[n,r]=this.#t,a=Math.max(1,Math.floor(this.element.clientHeight/Oe)-2),s=t.ctrlKey||t.metaKey,i=this.#e-1,u={ArrowUp:[s?0:n-
1,r],ArrowDown:[s?i:n+1,r],ArrowLeft:[n,r-1],ArrowRight:[n,r+1],PageUp:[n-a,r],PageDown:[n+a,r],Home:[0,r],End:[i,r]}[t.key],f=this.rowAt(n);if(u)this.select(...u);else{
if(this.#e===0)return;if(t.key==="Enter")this.options.open?.(f,r);else if(t.key==="Delete")this.options.clear?.(f,r);else if(s&&t.key==="c"&&!getSelection()?.toString())
X(pe(this.options.value(f,r)));else if(t.key==="Escape")this.element.blur();else return}t.preventDefault()}cellBox(t,n){let r=this.#o?this.#o.indexOf(t):t;return this.#c(
r,n)?.getBoundingClientRect()}};function kn(e){let t=H(null),n=H(null);return ve(()=>{let r=new Sn(e.options);return n.current=r,t.current?.replaceChildren(r.element),r.setRowCount(e.rows),e.grid?.(
r),()=>{r.destroy(),e.grid?.(null)}},[e.source]),ve(()=>n.current?.setRowCount(e.rows),[e.rows]),ve(()=>n.current?.render(!0),[e.version]),o("div",{class:"resul\
t-body",ref:t})}var ns=1e4,rs=e=>`"${e.replaceAll('"','""')}"`,os=e=>/^ |[",\r\n]/.test(e)?rs(e):e,Ni=/^(|NA|N\/A|NULL|null|NaN|nan|\\N|\\x[\da-fA-F]*|-?(0|[1-9]\d*)(\.\d*)?([eE][+-]?\d+)?)$/;
function Mi(e,t){return e===null?t===1?"\\N":"":e instanceof Uint8Array?`\\x${Pt(e)}`:typeof e!="string"?String(e):Ni.test(e)?rs(e):os(e)}function Pi(e){return e instanceof
Uint8Array?`{"$blob":"${Pt(e)}"}`:e===null||typeof e=="string"?JSON.stringify(e):String(e)}var ss={csv:e=>`${e.map(os).join()}\r
`,json:()=>`[
`,markdown:e=>`| ${e.join(" | ")} |
|${e.map(()=>" --- |").join("")}
`};function as(e,t,n,r){return e==="csv"?`${n.map(a=>Mi(a,n.length)).join()}\r
`:e==="markdown"?`| ${n.map(a=>$e(a).replaceAll("|","\\|")).join(" | ")} |
`:`${r?"":`,
`}{${n.map((a,s)=>`${JSON.stringify(t[s])}:${Pi(a)}`).join()}}`}var is=e=>e==="json"?`
]
`:"";function ls(e,t,n){return ss[e](t)+n.map((r,a)=>as(e,t,r,a===0)).join("")+is(e)}var Ai={csv:"text/csv",json:"application/json",markdown:"text/markdown"};async function fr(e,t){
let{columns:n}=t,r=[],a=0,s=i=>{for(let l=0;l<i.length;l+=ns)r.push(i.slice(l,l+ns).map(u=>as(e,n,u,a++===0)).join(""));return!0};if(t.state==="truncated"){J("F\
etching all rows\u2026");let i=await Ee(`/db/query?${Lt}&level=${t.level}`,[t.statement],(u,f,c)=>({columns:n}=f,s(c))),l=i.error??i.results[0]?.error;if(l)return J(
`Download failed: ${l}`)}else s(t.rows);Mo([ss[e](n),...r,is(e)],`result.${e}`,Ai[e]),J(`${G(a,"row")} saved.`)}var qi=/--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|'(?:[^']|'')*(?:'|$)|"((?:[^"]|"")*)(?:"|$)|`((?:[^`]|``)*)(?:`|$)|\[([^\]]*)(?:\]|$)|\?\d*|[:@$][\p{L}_\d$]+|[\p{L}_][\p{L}\d_$]*|\d[\w.]*|\s+|./gsu;
function*cs(e){for(let t of e.matchAll(qi)){let n=t[0],[r,a]=[t.index,t.index+n.length],s=t[1]??t[2]??t[3];/^(?:\s|--|\/\*)/.test(n)||(s!==void 0?yield{kind:"wo\
rd",text:`"${s}`,from:r,to:a}:/^(?:\?|[:@$].)/.test(n)?yield{kind:"parameter",text:n,from:r,to:a}:/^[\p{L}_]/u.test(n)?yield{kind:"word",text:n,from:r,to:a}:yield{
kind:{";":"end","(":"open",")":"close"}[n]??"other",text:n,from:r,to:a})}}var Di=new Set(["SELECT","VALUES","EXPLAIN","PRAGMA"]),Oi=new Set(["SELECT","VALUES","\
INSERT","REPLACE","UPDATE","DELETE"]),me=e=>Di.has(e.verb);function Ie(e){let t=[],n=[];for(let r of cs(e))r.kind!=="end"||Ii(n)?n.push(r):(n.length&&t.push(us(
e,n)),n=[]);return n.length&&t.push(us(e,n)),t}function Ii(e){let t=e.slice(0,4).map(a=>a.text.toUpperCase());return t[0]==="CREATE"&&(t[1]==="TRIGGER"||/^TEMP(ORARY)?$/.
test(t[1]??"")&&t[2]==="TRIGGER")?!(e.at(-1)?.text.toUpperCase()==="END"&&e.at(-2)?.kind==="end"):!1}function us(e,t){let[n,r]=[t[0]?.from??0,t.at(-1)?.to??0],a=t.
filter(s=>s.kind==="parameter").map(s=>s.text);return{sql:e.slice(n,r),from:n,to:r,line:e.slice(0,n).split(`
`).length,verb:Ui(t),parameters:a.filter((s,i)=>s==="?"||a.indexOf(s)===i),words:new Set(t.filter(s=>s.kind==="word").map(s=>s.text.replace(/^"/,"").toLowerCase()))}}
function Ui(e){let t=e[0]?.text.toUpperCase()??"";if(t!=="WITH")return t;let n=0;for(let r of e)if(r.kind==="open"&&n++,r.kind==="close"&&n--,n===0&&r.kind==="w\
ord"&&Oi.has(r.text.toUpperCase()))return r.text.toUpperCase();return t}function ds(e){if(e.verb!=="DROP")return;let t=[...cs(e.sql)],n=(a,s)=>t[a]?.text.toUpperCase()===
s,r=t[n(2,"IF")&&n(3,"EXISTS")?4:2];return n(1,"TABLE")&&r?e.sql.slice(r.from):void 0}function pr(e,t){return e.find(n=>t<=n.to+1)??e.at(-1)}var Hi=1e5,Bi=64*1024*1024,fs=1e3,Fi=5,Ut=y([]),le=y(null),ue=y(null),D=y(null),rt="failed",dt="new";addEventListener("pagehide",()=>{D.value&&Y("/db/transactio\
n/rollback",{method:"POST",headers:{"x-quorlite-transaction":D.value},keepalive:!0}).catch(()=>{}),D.value=null});function Ht({level:e,freshness:t,strict:n}){let r=e===
"none"&&t?`&freshness=${encodeURIComponent(t)}${n?"&freshness_strict":""}`:"";return`?level=${e}${r}&${Lt}&timings`}var Ot=[],Bt=()=>{Ut.value=Ot.map(e=>({...e}))};
function ps(e,t,n){return{part:e,statement:t,state:"running",columns:[],rows:[],count:0,error:"",warning:"",seconds:0,index:0,servedBy:null,level:n}}function mr(e,t,n){
let r=0,a=!1;return(s,i,l)=>{let u=e[s];if(!u)return!0;u.columns=i.columns;let f=n?Hi-u.rows.length:1/0;for(let c of l.length>f?l.slice(0,f):l)u.rows.push(c);return r+=
l.reduce((c,m)=>c+m.reduce((p,d)=>p+(typeof d=="string"||d instanceof Uint8Array?d.length:8),0),0),u.count=u.rows.length,u.seconds=(performance.now()-t)/1e3,a||
(a=!0,requestAnimationFrame(()=>{a=!1,Bt()})),!n||l.length<=f&&r<Bi}}var ms=e=>["INSERT","REPLACE","UPDATE","DELETE","WITH"].includes(e),En=({verb:e,words:t})=>ms(
e)||e==="DROP"||e==="ALTER"||e==="PRAGMA"&&t.has("foreign_keys");function hr(e,t,n){let r=(performance.now()-n)/1e3;e.forEach((a,s)=>{let i=t.results[s];a.seconds=
r,a.servedBy=t.servedBy,a.index=t.index,a.columns=i?.columns??a.columns,a.affected=ms(a.part.verb)?i?.rows_affected??0:void 0,a.warning=i?.warning??"",a.lastId=
i?.last_insert_id,a.error=i?.error??t.error??(i||t.isTruncated?"":"Skipped because an earlier statement failed."),a.state=t.isTruncated?"truncated":a.error?"fai\
led":"done"}),Bt()}function It(e,t,n){for(let r of e)r.state="failed",r.error=n.aborted?"Canceled.":t.message;Bt()}async function hs(e,t,n){let r=`/db/query${Ht(
t)}`;for(let a=1;;a++){let s=performance.now();try{let i=await(En(e.part)?Ce:Ee)(r,[e.statement],mr([e],s,!0),{signal:n});return ue.value=null,hr([e],i,s)}catch(i){
if(!(i instanceof V&&i.status===503&&a<Fi)||n.aborted)return It([e],i,n);ue.value={text:`${i.message.replace(/\.$/,"")}. Retrying in 1 s.`},await new Promise(u=>setTimeout(
u,fs))}}}async function gs(e,t,n,r){let a=performance.now(),s=()=>{_s(async i=>gs(e,t,n,i))};try{let i=e.map(p=>p.statement),u=`${e.some(p=>me(p.part)||/\breturning\b/i.
test(p.part.sql))?"/db/request":"/db/execute"}${Ht(t)}`,c=await(e.some(p=>En(p.part))?Ce:Ee)(u,i,mr(e,a,!1),{signal:r,headers:{"idempotency-key":n}});hr(e,c,a);
let m=e.some(p=>p.error);c.code==="outcome_unknown"?ue.value={text:"The outcome of this write is unknown. It is safe to retry: the write will not be applied twi\
ce.",retry:s}:m&&e.length>1&&(ue.value={text:"All statements were rolled back."}),!m&&e.some(p=>Lo(p.part.verb))&&re()}catch(i){It(e,i,r),i instanceof V&&i.status===
503?ue.value={text:"Nothing was written.",retry:s}:(i instanceof Ge||r.aborted)&&(ue.value={text:"The outcome of this write is unknown. It is safe to retry: the\
 write will not be applied twice.",retry:s})}}var ji=["COMMIT","END","ROLLBACK"],gr=e=>ji.includes(e.verb)&&!e.words.has("to");function Ki(e){if(e.some(n=>n.part.
verb==="SAVEPOINT"))return!0;let t=e.findLastIndex(n=>n.part.verb==="BEGIN");return t>=0&&!e.slice(t).some(n=>gr(n.part))}async function Wi(e){let t=await Ee("/\
db/request",[Ze()],()=>!0,{signal:e,headers:{"x-quorlite-session":"new"}}),n=t.error??t.results[0]?.error;if(n||!t.session)throw new Error(n??"The node did not \
start a session.");return t.session}async function vs(e,t,n,r,a){let s=D.value?D.value===rt&&e.verb==="BEGIN":["BEGIN","SAVEPOINT"].includes(e.verb);if(D.value===
rt){if(dt="new",!s&&!gr(e))throw new Error("Skipped because the transaction has failed. Roll it back and start a new one.");if(!s){if(D.value=null,e.verb==="ROL\
LBACK")return{results:[{}],servedBy:null,index:0,isTruncated:!1};throw new Error("could not commit: the transaction has already failed")}}s&&(D.value=rt),dt==="\
new"&&(dt=await Wi(a));let i={"x-quorlite-session":dt};!s&&D.value&&(i["x-quorlite-transaction"]=D.value);let l=await Ee(`/db/request${n}`,[t],r,{signal:a,headers:i});
return l.session&&l.code!=="outcome_unknown"&&(dt=l.session,D.value=l.transaction??(s?rt:null)),l}async function Vi(e,t,n){D.value||(dt="new");for(let[r,a]of e.
entries()){let s=performance.now();try{hr([a],await vs(a.part,a.statement,Ht(t),mr([a],s,!1),n),s)}catch(i){let l=i instanceof V&&i.status===409||n.aborted,u=gr(
a.part);l&&D.value&&!((u||a.part.verb==="RELEASE")&&n.aborted)&&(D.value=u?null:rt),It([a],i instanceof V&&i.status===409?new Error(JSON.parse(i.message).error):
i,n)}if(a.error)return It(e.slice(r+1),new Error("Skipped because an earlier statement failed."),n)}}async function vr(e){try{let{error:t}=await vs({verb:e,words:new Set},
{sql:e},"",()=>!0);if(t)throw new Error(t);ue.value={text:e==="COMMIT"?"The transaction was committed.":"The transaction was rolled back."}}catch(t){let n=t instanceof
V&&t.status===409;n&&(D.value=null),ue.value={text:n?JSON.parse(t.message).error:t.message}}}var ot=y(null);function Cn(){ot.value?.abort(),ot.value=null}async function bs(e){
let t=new AbortController,{signal:n}=t;for(ot.value=t;!n.aborted&&Ot[0];){let{part:r,statement:a}=Ot[0];try{let s=await Y(`/db/subscribe?level=${e.level}`,{method:"\
POST",headers:{"content-type":"application/json"},body:Ye([a]),signal:n});for await(let i of fo(s)){let{error:l}=JSON.parse(i);if(l)throw new V(200,l);let u=ps(
r,a,e.level);if(await hs(u,e,n),n.aborted)return;Ot=[u],Bt()}}catch(s){if(n.aborted)return;if(s instanceof V&&s.status!==503)return ue.value={text:`Could not wa\
tch this query: ${s.message}`},Cn()}await new Promise(s=>setTimeout(s,fs))}}async function _s(e){Cn(),le.value?.abort();let t=new AbortController;le.value=t,ue.
value=null;try{await e(t.signal)}finally{le.value===t&&(le.value=null)}}function ys(e,t){let n=e.map(({part:r,statement:a})=>ps(r,a,t.level));return Ot=n,Bt(),_s(
async r=>{if(D.value||Ki(n))return Vi(n,t,r);if(n.some(a=>!me(a.part)))return gs(n,t,Ae(),r);for(let a of n)r.aborted?It([a],null,r):await hs(a,t,r)})}function ws(e,t,n){
if(!me(e.part))return e.index?`at log index ${e.index.toLocaleString("en-US")}`:"";let r=e.level==="weak"||e.level==="strong",a=r?n||"the leader":t||"this node";
return`read on ${a}${a===n&&(r||fe.value)?", the leader,":""} at level ${e.level}`}var Gi=[["rows","Rows"],["chart","Chart"],["plan","Plan"]];function zi(e){return e.state==="failed"?"failed":e.columns.length===0?e.state==="running"?"running":
e.affected===void 0?"done":`${G(e.affected,"row")} changed`:`${e.state==="truncated"?"first ":""}${G(e.count,"row")}`}function xs({settings:e}){let[t,n]=_(0),[r,
a]=_("rows"),s=Ut.value,i=s[0]?.rows;P(()=>n(Math.max(0,s.length-1)),[i]);let l=s.findIndex(f=>f.state==="failed");P(()=>{l>=0&&n(l)},[l]);let u=s[t]??s.at(-1);
return u?o("section",{class:"result","aria-label":"Results",children:[o("div",{class:"tabs",children:[s.map((f,c)=>o("button",{"aria-pressed":f===u,class:f.state===
"failed"?"failed":"",onClick:()=>n(c),children:["Line ",f.part.line," ",o("span",{children:zi(f)})]})),o("span",{class:"grow"}),me(u.part)&&s.length===1&&!D.value&&
(u.state==="done"||ot.value)&&o("button",{"aria-pressed":ot.value!==null,title:"Refresh the result whenever it changes",onClick:()=>ot.value?Cn():void bs(e),children:"\
Watch"}),me(u.part)&&Gi.map(([f,c])=>o("button",{"aria-pressed":r===f,onClick:()=>a(f),children:c}))]}),o(Qi,{}),o(Ji,{result:u,view:me(u.part)?r:"rows"}),o(Zi,
{result:u,settings:e})]}):o("div",{class:"result empty soft delayed",children:le.value?"Running\u2026":"Run a statement to see its results here."})}function Qi(){
let e=ue.value;return e&&o("p",{class:"banner",role:"status",children:[e.text," ",e.retry&&o("button",{onClick:e.retry,children:"Retry"})]})}function Ji({result:e,
view:t}){let[n,r]=_(null);if(e.state==="failed"&&t!=="plan")return o("div",{class:"result-body",children:o("p",{class:"error",role:"alert",children:e.error})});
if(t==="plan")return o(Yi,{result:e});if(e.columns.length===0){let s=e.affected===void 0?"Done.":`${G(e.affected,"row")} changed${e.index?` at log index ${$(e.index)}`:
""}.`,i=e.part.verb==="INSERT"&&e.lastId?` Last insert ID: ${e.lastId}.`:"";return o("div",{class:"result-body empty",children:[o("p",{children:e.state==="runni\
ng"?"Running\u2026":s+i}),e.warning&&o("p",{class:"warning",role:"status",children:e.warning})]})}if(t==="chart")return o(Xi,{result:e});let a={columns:e.columns,
value:(s,i)=>e.rows[s]?.[i]??null,sortable:!0,label:`Rows of line ${e.part.line}`,open:(s,i)=>r(pe(e.rows[s]?.[i]??null))};return o(S,{children:[o(kn,{source:e.
rows,rows:e.count,options:a}),n!==null&&o(qe,{label:"Full value",class:"value",onClose:()=>r(null),children:[o("pre",{tabIndex:0,children:n}),o("form",{onSubmit:s=>(s.
preventDefault(),r(null)),children:[o("button",{type:"button",class:"plain",onClick:()=>X(n),children:"Copy"}),o("button",{class:"plain",autofocus:!0,children:"\
Close"})]})]})]})}var br=40;function Xi({result:e}){let{columns:t,rows:n}=e,r=t.map((m,p)=>n.length>0&&n.slice(0,100).every(d=>d[p]===null||tt(d[p]??null))),[a,
s]=_(Math.max(0,r.lastIndexOf(!0))),[i,l]=_(Math.max(0,r.indexOf(!1)));if(!r.includes(!0))return o("div",{class:"result-body empty",children:"A chart requires a\
 numeric column."});let u=n.slice(0,br),f=Math.max(...u.map(m=>Math.abs(Number(m[a]??0))),Number.MIN_VALUE),c=(m,p,d,h)=>o("label",{class:"pick",children:[m," ",
o("select",{value:p,onChange:g=>d(Number(g.currentTarget.value)),children:t.map((g,v)=>h(v)&&o("option",{value:v,children:g}))})]});return o("div",{class:"resul\
t-body bars",tabIndex:0,role:"group","aria-label":"Chart",children:[o("p",{children:[c("Values",a,s,m=>r[m]===!0)," ",c("Labels",i,l,()=>!0),n.length>br&&o("spa\
n",{class:"soft",children:[" Showing the first ",br," rows."]})]}),u.map(m=>o("div",{children:[o("span",{children:$e(m[i]??null)}),o("i",{style:{width:`${Math.abs(
Number(m[a]??0))/f*62}%`}}),o("b",{children:$e(m[a]??null)})]}))]})}function _r({text:e}){return/^SCAN (?!CONSTANT)/.test(e)?/USING (COVERING )?INDEX/.test(e)?"\
full index scan":"full table scan":/^USE TEMP B-TREE FOR (GROUP|ORDER|DISTINCT)/.test(e)?"temporary sort":/AUTOMATIC/.test(e)?"builds a temporary index":""}function Yi({
result:e}){let[t,n]=_(null);P(()=>{n(null);let a={...e.statement,sql:`EXPLAIN QUERY PLAN ${e.part.sql}`};et([a],"&level=none").then(([s])=>{let i=new Map([[0,-1]]),
l=(s?.rows??[]).map(([u,f,,c])=>{let m=(i.get(f)??-1)+1;return i.set(u,m),{depth:m,text:String(c)}});n(l)},s=>n(s.message))},[e.statement]);let r=Ke(()=>Array.isArray(
t)&&t.some(a=>_r(a)==="full table scan"),[t]);return t===null?o("div",{class:"result-body empty soft delayed",children:"Loading\u2026"}):typeof t=="string"?o("d\
iv",{class:"result-body",children:o("p",{class:"error",role:"alert",children:t})}):o("div",{class:"result-body",tabIndex:0,role:"group","aria-label":"Plan",children:[
o("ol",{class:"plan",children:t.map(a=>o("li",{class:_r(a)==="full table scan"?"warn":"",style:{marginLeft:`${a.depth*24}px`},children:[o("code",{children:a.text}),
o("span",{children:_r(a)})]}))}),r&&o("p",{class:"hint",children:"SCAN reads every row of the table. An index on the columns in the WHERE clause may avoid this."})]})}
function Zi({result:e,settings:t}){let{columns:n,rows:r,state:a}=e,s=me(e.part)?`/db/query${Ht(t)}`:"/db/request",i={type:"application/json",body:Ye(En(e.part)?
[Ze(),e.statement]:[e.statement])},l=u=>()=>X(ls(u,n,r),`${G(r.length,"row")} copied.`);return o("div",{class:"foot",children:[o("span",{role:"status",children:[
a==="running"&&"Running\u2026 ",n.length>0&&`${a==="truncated"?"First ":""}${G(e.count,"row")} in `,mn(e.seconds)]}),o("span",{children:a==="failed"?"":ws(e,T.value,
Z.value)}),a==="truncated"&&o("span",{children:"Result truncated. Use Download to get all rows."}),o("span",{class:"grow"}),n.length>0&&a!=="running"&&o(S,{children:[
o(Te,{label:"Copy these rows",actions:()=>[{name:"Copy as CSV",run:l("csv")},{name:"Copy as JSON",run:l("json")},{name:"Copy as Markdown",run:l("markdown")}],children:"\
Copy\u2026"}),o(Te,{label:"Download all rows",actions:()=>[{name:"Download CSV",run:()=>{fr("csv",e)}},{name:"Download JSON",run:()=>{fr("json",e)}}],children:"\
Download\u2026"})]}),o("button",{onClick:()=>X(fn(s,i),"Copied as a curl command."),children:"Copy as curl"})]})}var el=100;function yr(e,t){try{return JSON.parse(localStorage.getItem(e)??"null")??t}catch{return t}}var Tn=(e,t)=>localStorage.setItem(e,JSON.stringify(t)),ce=y(
yr("query.text","")),jt=y(0),Ft=y({}),He=y(yr("query.history",[])),Ue=y({level:"weak",freshness:"",strict:!1,...yr("query.settings",{})}),se=null;function Rn(e){
ce.value=e,se?.setText(e),location.hash="query"}function Ln(){let e=se?.selection();if(e&&e.from!==e.to){let n=ce.value.slice(0,e.from).split(`
`).length-1;return Ie(ce.value.slice(e.from,e.to)).map(r=>({...r,line:r.line+n}))}let t=pr(Ie(ce.value),jt.value);return t?[t]:[]}function ft(e){if(se?.closeCompletion(),
e.length===0||N.value)return!0;let t=[...new Set(e.flatMap(r=>ds(r)??[]))];if(t.length===0)return Ss(e),!0;let n=t.length===1?"table":"tables";return oe.value={
title:`Drop ${n} ${Xe(t)}?`,lines:[`All rows in the ${n} will be deleted on every node.`,...xn(),"After the change is committed, you can undo it only by restori\
ng a backup."],confirmLabel:`Drop ${n}`,kind:"danger",permission:"execute",run:async()=>Ss(e)},!0}function Ss(e){se?.markErrorLine(0);let t=ce.value.trim();He.value=
[t,...He.value.filter(r=>r!==t)].slice(0,el),Tn("query.history",He.value);let n=e.map(r=>({part:r,statement:es(r,Ft.value)}));ys(n,Ue.value).then(()=>se?.markErrorLine(
Ut.value.find(r=>r.state==="failed")?.part.line??0))}function tl(){let e=ce.value,t=e===""?0:He.value.indexOf(e)+1;if(e!==""&&t===0||e.includes(`
`))return!1;let n=He.value[t];return n===void 0||e!==""&&jt.value!==e.length?!1:(se?.setText(n),!0)}function nl(){let e=H(null),[t,n]=_("");P(()=>{let a=!1;return import("./editor.js").
then(({mountEditor:s})=>{a||!e.current||(se=s(e.current,{text:ce.value,statements:Ie,onChange:(i,l)=>{ce.value=i,jt.value=l,Tn("query.text",i)},keys:{"Mod-Enter":()=>ft(
Ln()),"Mod-Shift-Enter":()=>ft(Ie(ce.value)),ArrowUp:tl}}),jt.value=0,r(),se.focus())},()=>n("Could not load the editor. Reload the page.")),()=>{a=!0,se?.destroy(),
se=null}},[]);let r=()=>se?.setSchema(Object.fromEntries((I.value?.tables??[]).map(a=>[a.name,a.columns.map(({name:s,type:i})=>({label:s,detail:i}))])));return P(
r,[I.value]),o("div",{class:"editor",ref:e,children:t})}function rl(){let e=I.value?.tables??[],t=new Set(Ie(ce.value).flatMap(r=>[...r.words])),n=e.filter(r=>t.
has(r.name.toLowerCase()));return e.length===0?o("p",{class:"soft delayed",children:I.value?"No tables yet.":"Loading\u2026"}):o(S,{children:(n.length?n:e).map(
r=>o(S,{children:[o("h2",{children:o("a",{href:`#data/${encodeURIComponent(r.name)}`,children:r.name})}),n.length>0&&o("ul",{children:r.columns.map(a=>o("li",{children:[
a.name,o("span",{children:[a.type,a.key>0&&", key"]})]}))})]}))})}function ol(){if(He.value.length===0)return o("p",{class:"soft",children:"Queries that you run\
 appear here. The history is stored in this browser."});let e=()=>{He.value=[],Tn("query.history",[])};return o(S,{children:[o("ul",{class:"history",children:He.
value.map(t=>o("li",{children:o("button",{title:t,onClick:()=>(se?.setText(t),se?.focus()),children:t.replace(/\s+/g," ").slice(0,80)})}))}),o("button",{class:"\
plain",onClick:e,children:"Clear"})]})}var Kt=y([]);function $n(){document.hidden||N.value||!q("leader-ops")||_e("/quorlite/queries").then(({queries:e})=>Kt.value=
e,()=>{})}function sl(){if(!q("leader-ops"))return o("p",{class:"soft",children:"Viewing running queries requires the leader-ops permission."});if(Kt.value.length===
0)return o("p",{class:"soft",children:"No queries are running on this node."});let e=t=>Y(`/quorlite/queries?id=${t}`,{method:"DELETE"}).then($n,$n);return o("u\
l",{class:"reads",children:Kt.value.map(({id:t,sql:n,age:r,client:a})=>o("li",{children:[o("code",{title:n,children:n.replace(/\s+/g," ").slice(0,60)}),o("span",
{children:[z(r),", ",a??"another node"," ",o("button",{onClick:()=>e(t),children:"Cancel"})]})]}))})}var ks={Tables:rl,History:ol,Running:sl};function al(){let[
e,t]=_("Tables");P(()=>{$n();let r=setInterval($n,3e3);return()=>clearInterval(r)},[]);let n=ks[e];return o("aside",{class:"sidebar","aria-label":"Query tools",
children:[o("div",{class:"tabs",children:Object.keys(ks).map(r=>o("button",{"aria-pressed":e===r,onClick:()=>t(r),children:[r," ",r==="Running"&&Kt.value.length>
0&&o("em",{children:Kt.value.length})]}))}),o("div",{class:"sidebar-body",tabIndex:0,role:"group","aria-label":e,children:o(n,{})})]})}function il({parts:e}){let t=[
...new Set(e.flatMap(ur))];return o(S,{children:t.map(n=>o("label",{class:"parameter",children:[o("code",{children:n}),o("input",{value:Ft.value[n]??"",size:12,
"aria-label":`Value of ${n}`,autocomplete:"off",spellcheck:!1,onInput:r=>Ft.value={...Ft.value,[n]:r.currentTarget.value},onKeyDown:r=>r.key==="Enter"&&ft(Ln())}),
o("span",{class:"faint",children:Zo(Ft.value[n]??"")})]}))})}function ll(){let e=Ue.value,t=n=>{Ue.value={...e,...n},Tn("query.settings",Ue.value)};return o(S,{
children:[e.level==="none"&&o(S,{children:[o("label",{class:"pick",children:["Freshness ",o("input",{size:4,placeholder:"5s",value:e.freshness,onChange:n=>t({freshness:n.
currentTarget.value})})]}),o("label",{class:"pick",children:[o("input",{type:"checkbox",checked:e.strict,disabled:!e.freshness,onChange:n=>t({strict:n.currentTarget.
checked})})," strict"]})]}),o("label",{class:"pick",children:["Read consistency"," ",o("select",{value:e.level,onChange:n=>t({level:n.currentTarget.value}),children:Ro.
map(n=>o("option",{children:n}))})]})]})}function ul(e){e.defaultPrevented||e.key!=="Enter"||!(e.ctrlKey||e.metaKey)||(e.preventDefault(),ft(e.shiftKey?Ie(ce.value):
Ln()))}function Es(){P(()=>{re()},[]);let e=Ie(ce.value),t=pr(e,jt.value),n=Qe.value&&t!==void 0&&!me(t),r=q("execute");return o("section",{class:"page query",onKeyDown:ul,
children:[o("h1",{class:"sr-only",children:"Query"}),o("div",{class:"write-area",children:[o(nl,{}),o(al,{})]}),o("div",{class:"run",children:[le.value?o("butto\
n",{class:"main",onClick:()=>le.value?.abort(),children:"Stop"}):o("button",{class:"main",disabled:!t||n||N.value!==null,onClick:()=>ft(Ln()),children:["Run ",o(
"kbd",{children:"Ctrl \u21B5"})]}),e.length>1&&o("button",{class:"plain",disabled:le.value!==null||Qe.value||N.value!==null,onClick:()=>ft(e),children:"Run all"}),
D.value&&o(S,{children:[o("span",{children:D.value===rt?"The transaction failed. None of its changes were committed.":"A transaction is open."}),o("button",{disabled:le.
value!==null,onClick:()=>vr("COMMIT"),children:"Commit"}),o("button",{disabled:le.value!==null,onClick:()=>vr("ROLLBACK"),children:"Roll back"})]}),o(il,{parts:t?
[t]:[]}),n&&o("span",{class:"soft",children:"Writes are unavailable until a leader is elected."}),Qe.value&&!n&&Ue.value.level!=="none"&&o("button",{onClick:()=>Ue.
value={...Ue.value,level:"none"},children:"Switch to level none to read without a leader"}),!r&&o("span",{class:"soft",children:[ke.value.user?`${ke.value.user}\
 has`:"You have"," read-only access."]}),o("span",{class:"grow"}),o(wn,{disabled:D.value!==null}),o(ll,{})]}),o(xs,{settings:Ue.value})]})}var Wt=200,he=y({}),cl=e=>["rowid","_rowid_","oid"].find(t=>e.columns.every(n=>n.name.toLowerCase()!==t))??"rowid";function pt(e){if(e.type!=="table")return[];let t=tr(
e),n=t.map(s=>e.columns.find(i=>i.name===s));return n.length===1&&n[0]?.type==="integer"||e.withoutRowid||t.length>0&&n.every(s=>s?.notNull)?t.map(W):[cl(e)]}function Vt(e,t){
return typeof e=="string"&&/^x'([0-9a-f]{2})*'$/i.test(e)?De(e):e instanceof ie&&!Number.isFinite(Number(e))?e.text:(t.push(e),"?")}async function Cs(e,t,n,r){let a=pt(
e),s=e.columns.map(b=>W(b.name)),i=n?.direction==="newer",l=[],u=t.trim()?[`(${t}
)`]:[],f=b=>b.length===1?b[0]:`(${b.join(", ")})`;n&&a.length&&u.push(`${f(a)} ${i?">":"<"} ${f(n.key.map(b=>Vt(b,l)))}`);let c=a.length?` ORDER BY ${a.map(b=>`${b}\
 ${i?"ASC":"DESC"}`).join(", ")}`:"",m=u.length?` WHERE ${u.join(" AND ")}`:"",p=`SELECT ${[...a,...s].join(", ")} FROM ${W(e.name)}${m}${c} LIMIT ${Wt+1}`,[d]=await et(
[{sql:p,values:l}],`&level=${r}`),h=(d?.rows??[]).map(b=>({key:b.slice(0,a.length),cells:b.slice(a.length)})),g=h.length>Wt,v=h.slice(0,Wt);return i&&v.reverse(),
{rows:v,hasNewer:i?g:n!==null,hasOlder:a.length>0&&(i||g)}}async function mt(e,t="",n=""){let r=t.trim()?` WHERE (${t}
)`:"",a=`&level=none${n&&`&db_timeout=${n}`}`,i=(await et([{sql:`SELECT count(*) FROM ${W(e.name)}${r}`}],a).catch(()=>[]))[0]?.rows[0]?.[0]??null;return tt(i)?
Number(i):null}var ge=y(new Map),wr=(e,t)=>JSON.stringify([e.name,...t.key.map(n=>`${typeof n} ${pe(n)}`)]),ht=(e,t)=>ge.value.get(wr(e,t)),Mn=e=>[...ge.value.values()].filter(
t=>t.table.name===e.name);function $s(e){let t=new Map(ge.value),n=wr(e.table,e.row);e.isDeleted||e.changes.size>0?t.set(n,e):t.delete(n),ge.value=t}function xr(e,t,n,r){
let a=ht(e,t),s=new Map(a?.changes);De(r)===De(t.cells[n]??null)?s.delete(n):s.set(n,r),$s({table:e,row:t,changes:s,isDeleted:!1})}function Ts(e,t){$s({table:e,
row:t,changes:new Map,isDeleted:!ht(e,t)?.isDeleted})}function Sr(e){let t=new Map(ge.value);for(let n of e)t.delete(wr(n.table,n.row));ge.value=t}function kr(e,t,n){
let r=ht(e,t)?.changes;return r?.has(n)?r.get(n)??null:t.cells[n]??null}function Rs({table:e,row:t,changes:n,isDeleted:r},a=Vt){let s=[],i=g=>W(e.columns[g]?.name??
""),l=[...n].map(([g,v])=>`${i(g)} = ${a(v,s)}`),u=pt(e),f=u.map((g,v)=>`${g} = ${a(t.key[v]??null,s)}`),p=(r||!e.columns.some(g=>g.key>0)||u.some(g=>/^(_?rowid_?|oid)$/.
test(g))?e.columns.map((g,v)=>v):[...n.keys()]).filter(g=>!u.includes(i(g))).map(g=>`${i(g)} IS ${a(t.cells[g]??null,s)}`),d=[...f,...p].join(" AND ");return{sql:r?
`DELETE FROM ${W(e.name)} WHERE ${d}`:`UPDATE ${W(e.name)} SET ${l.join(", ")} WHERE ${d}`,values:s}}var Er=e=>Rs(e,De).sql,Nn={text:"",key:""};async function Ls(e){
let t=e.map(i=>Rs(i)),n=e.map(Er).join(";");Nn.text!==n&&(Nn={text:n,key:Ae()});let r=await Ce("/db/execute",t,()=>!0,{headers:{"idempotency-key":Nn.key}});if(r.
code==="outcome_unknown")throw new Error("The outcome of this write is unknown. It is safe to save again: the changes will not be applied twice.");let a=r.error??
r.results.find(i=>i.error)?.error;if(Nn={text:"",key:""},a)throw new Error(`${a}
No changes were saved.`);let s=e.filter((i,l)=>!r.results[l]?.rows_affected);return Sr(e),{index:r.index,savedCount:e.length-s.length,conflicts:s}}addEventListener(
"beforeunload",e=>{ge.value.size>0&&e.preventDefault()});var ye=(e,t="")=>`#data/${encodeURIComponent(e)}${t&&`/${encodeURIComponent(t)}`}`,Ns=2,Pn=104,dl=[8,175];function Ms({slot:e,isAbove:t,related:n,isCentered:r}){
let a=r?92:dl[e]??0,s=a+Pn/2+.5,i=r?s:e===0?116.5:171.5,[l,u,f]=t?[30,51,70]:[141,117,100],c=e===1&&!r,m=p=>p.length>14?`${p.slice(0,13)}\u2026`:p;return o("a",
{href:ye(n.table),children:[o("path",{d:`M${s} ${l}V${u}H${i}V${f}`}),o("circle",{cx:t?s:i,cy:t?30.5:100.5,r:"3"}),o("rect",{x:a+.5,y:t?.5:141.5,width:Pn,height:"\
26",rx:"3"}),o("text",{x:a+Pn/2,y:t?18:159,"text-anchor":"middle",children:m(n.table)}),o("text",{class:"on",x:c?s-4:s+4,y:t?46:134,"text-anchor":c?"end":"start",
children:m(n.on)})]})}function fl({table:e}){let t=e.foreignKeys.map(i=>({table:i.table,on:i.from.join(", ")})),n=i=>i.table.toLowerCase()===e.name.toLowerCase(),
r=(I.value?.tables??[]).flatMap(i=>i===e?[]:i.foreignKeys.filter(n).map(l=>({table:i.name,on:l.from.join(", ")})));if(t.length+r.length===0)return o("p",{class:"\
soft first",children:"None."});if(t.length>Ns||r.length>Ns)return o("ul",{class:"columns two",children:[t.map(i=>o("li",{children:[o("b",{children:i.on}),o("spa\
n",{children:["\u2192 ",o("a",{href:ye(i.table),children:i.table})]})]})),r.map(i=>o("li",{children:[o("b",{children:o("a",{href:ye(i.table),children:i.table})}),
o("span",{children:[i.on," \u2192 this table"]})]}))]});let[a,s]=[t.length?0:62,(r.length?168:98)-(t.length?0:62)];return o("svg",{class:"relations",viewBox:`0 ${a}\
 288 ${s}`,role:"group","aria-label":`Tables related to ${e.name}`,children:[t.map((i,l)=>o(Ms,{slot:l,isAbove:!0,related:i,isCentered:t.length===1})),r.map((i,l)=>o(
Ms,{slot:l,isAbove:!1,related:i,isCentered:r.length===1})),o("g",{class:"here",children:[o("rect",{x:"92.5",y:"70.5",width:Pn,height:"26",rx:"3"}),o("text",{x:"\
144",y:"88","text-anchor":"middle",children:e.name.length>14?`${e.name.slice(0,13)}\u2026`:e.name})]})]})}function Ps({table:e}){let[t,n]=_(!1),r=s=>{let i=e.columns.
find(c=>c.name===s),l=e.foreignKeys.find(c=>c.from.includes(s)),u=e.indexes.some(c=>c.unique&&!c.isExplicit&&c.columns.length===1&&c.columns[0]===s&&!i?.key);return[
...[i?.key&&"primary key",i?.notNull&&!i.key&&"not null",u&&"unique",i?.generated&&"generated",i?.default&&`default ${i.default}`].filter(Boolean),l&&`\u2192 ${l.
table}`].filter(Boolean).join(", ")},a=e.indexes.filter(s=>s.isExplicit);return o("aside",{class:"structure","aria-label":`Structure of ${e.name}`,tabIndex:0,children:[
o("h2",{children:"Foreign keys"}),o(fl,{table:e}),o("h2",{children:"Columns"}),o("ul",{class:"columns",children:e.columns.map(s=>o("li",{children:[o("b",{title:s.
name,children:s.name}),o("span",{children:s.type}),o("span",{title:r(s.name),children:r(s.name)})]}))}),a.length>0&&o("h2",{children:"Indexes"}),o("ul",{class:"\
columns two",children:a.map(s=>o("li",{children:[o("b",{title:s.name,children:s.name}),o("span",{children:[s.columns.join(", "),s.unique&&", unique"]})]}))}),e.
triggers.length>0&&o("h2",{children:"Triggers"}),o("ul",{class:"columns two",children:e.triggers.map(s=>o("li",{children:[o("b",{title:s.name,children:s.name}),
o("span",{title:s.sql,children:/\b(before|after|instead\s+of)\s+(insert|delete|update)(\s+of\s+[^\s,]+)?/i.exec(s.sql)?.[0].toLowerCase()??""})]}))}),o("p",{children:o(
"button",{class:"link","aria-expanded":t,onClick:()=>n(!t),children:["CREATE ",e.type==="view"?"VIEW":"TABLE"]})}),t&&o(S,{children:[o("pre",{class:"create",children:e.
sql}),o("button",{class:"plain",onClick:()=>X(e.sql),children:"Copy"})]})]})}var pl=e=>e.default!==null?e.default:e.key&&e.type==="integer"?"auto":e.notNull?"":"NULL";function As({table:e,close:t}){let[n,r]=_({}),[a,s]=_(""),i=H(Ae()),l=e.
columns.filter(f=>!f.generated),u=async()=>{let f=l.filter(d=>n[d.name]),c=[],m=f.map(d=>{let h=n[d.name]??"";return Vt(/char|clob|text/.test(d.type)?h:ct(h),c)}),
p=f.length?`(${f.map(d=>W(d.name)).join(", ")}) VALUES (${m.join(", ")})`:"DEFAULT VALUES";try{let d=await Ce("/db/execute",[{sql:`INSERT INTO ${W(e.name)} ${p}`,
values:c}],()=>!0,{headers:{"idempotency-key":i.current}});d.code!=="outcome_unknown"&&(i.current=Ae());let h=d.error??d.results[0]?.error;if(h)throw new Error(
h);J(`1 row inserted at log index ${$(d.index)}.`),t(!0)}catch(d){s(d.message)}};return o(qe,{label:`Insert a row into ${e.name}`,class:"insert",onClose:()=>t(!1),
children:[o("h2",{children:["Insert a row into ",e.name]}),o("form",{onSubmit:f=>(f.preventDefault(),void u()),children:[o("div",{class:"fields",children:l.map(
(f,c)=>o("label",{children:[o("code",{children:f.name}),o("span",{class:"faint",children:f.type}),o("input",{autofocus:c===0,value:n[f.name]??"",placeholder:pl(
f),autocomplete:"off",spellcheck:!1,onInput:m=>{r({...n,[f.name]:m.currentTarget.value}),i.current=Ae()}})]}))}),a&&o("p",{class:"error",role:"alert",children:a}),
o("button",{type:"button",class:"plain",onClick:()=>t(!1),children:"Cancel"}),o("button",{class:"write",children:"Insert row"})]})]})}var ml={rows:[],hasNewer:!1,hasOlder:!1},hl=64*1024,gl=(e,t,n,r)=>{let a=e.columns[t]?.type??"";return(/char|clob|text/.test(a)||a===""&&typeof r=="string")&&!(r instanceof
Uint8Array)?n:ct(n)};function qs(e,t,n){let r=`DROP ${e.toUpperCase()} ${W(t)}`,a=Ye([Ze(),{sql:r}]);oe.value={title:`Drop ${e} ${t}?`,lines:[e==="table"?`The t\
able and ${n?`its ${G(n,"row")}`:"all its rows"} will be deleted on every node.`:"No rows are deleted.",...e==="table"?xn():[],"You can get it back only by rest\
oring a backup."],request:{method:"POST",path:"/db/execute",type:"application/json",body:a},confirmLabel:`Drop ${e}`,kind:"danger",requiredText:e==="table"?t:void 0,
permission:"execute",run:async()=>{let s=await Ce("/db/execute",[{sql:r}],()=>!0),i=s.error??s.results[0]?.error;if(i)throw new Error(i);J(`Dropped ${t}.`),e!==
"index"&&(location.hash="data"),await re()}}}function vl({grid:e,editing:t,onDone:n}){let r=H(null),a=e.cellBox(t.row,t.column);if(ve(()=>r.current?.select(),[]),
!a)return null;let s=i=>{i.stopPropagation(),i.key==="Escape"&&n(null),i.key==="Enter"&&!i.isComposing&&n(r.current?.value??"")};return o("input",{ref:r,class:"\
cell-field mono","aria-label":"New value",style:{left:`${a.left}px`,top:`${a.top}px`,width:`${Math.max(120,a.width)}px`},defaultValue:t.text,spellcheck:!1,onKeyDown:s,
onBlur:i=>n(i.currentTarget.value===t.text?null:i.currentTarget.value)})}function bl({table:e,onSaved:t}){let[n,r]=_({busy:!1,error:""}),a=Mn(e),s=rn(async()=>{
r({busy:!0,error:""});try{let c=await Ls(Mn(e));r({busy:!1,error:""}),c.savedCount&&J(`${G(c.savedCount,"row")} changed at log index ${$(c.index)}.`),t(c.conflicts)}catch(c){
r({busy:!1,error:c.message})}},[e,t]);if(P(()=>{let c=m=>{(m.ctrlKey||m.metaKey)&&m.key==="Enter"&&Mn(e).length&&!document.querySelector("dialog[open]")&&s()};return addEventListener(
"keydown",c),()=>removeEventListener("keydown",c)},[s]),a.length===0)return null;let i=a.reduce((c,m)=>c+m.changes.size,0),l=a.filter(c=>c.isDeleted).length,u=[
i>0&&`${G(i,"cell")} changed`,l>0&&`${G(l,"row")} deleted`].filter(Boolean).join(", "),f=Qe.value||N.value!==null;return o("section",{class:"pending","aria-labe\
l":"Unsaved changes",children:[o("header",{children:[o("b",{children:[u," (unsaved)"]}),o("span",{class:"grow"}),o("button",{onClick:()=>Sr(a),children:"Discard"}),
o("button",{class:"write",disabled:n.busy||f,onClick:s,children:[n.busy?"Saving\u2026":`Save ${G(a.length,"row")}`," ",o("kbd",{children:"Ctrl \u21B5"})]})]}),o(
"pre",{tabIndex:0,children:Ao(a.map(c=>`${Er(c)};`).join(`
`)).map((c,m)=>m%2===0?c:c.startsWith("'")?o("i",{children:c}):o("b",{children:c}))}),n.error&&o("p",{class:"error",role:"alert",children:n.error}),o("p",{children:f?
"Saving requires a reachable leader. Your changes are kept in this tab.":"If another client has changed a row, the console reports the conflict and does not ove\
rwrite the row."})]})}function _l({table:e,onInserted:t,filter:n}){let[r,a]=_(!1),s=he.value[e.name],i=q("execute"),l=e.type==="view"?"view":"table",u=[{name:"C\
opy CREATE statement",run:()=>{X(e.sql)}},...i?e.indexes.filter(c=>c.isExplicit).map(c=>({name:`Drop index ${c.name}\u2026`,red:!0,run:()=>qs("index",c.name,null)})):
[],...i?[{name:`Drop ${l}\u2026`,red:!0,run:()=>qs(l,e.name,s)}]:[]],f=()=>Rn(`SELECT ${e.columns.map(c=>W(c.name)).join(", ")}
FROM ${W(e.name)}${n?`
WHERE ${n}`:""}
LIMIT 100;`);return o("header",{children:[o("h1",{children:e.name}),o("select",{class:"narrow","aria-label":"Table",value:e.name,onChange:c=>location.hash=ye(c.
currentTarget.value),children:I.value?.tables.map(c=>o("option",{children:c.name}))}),o("span",{class:"soft",children:typeof s=="number"?G(s,"row"):e.type==="ta\
ble"?"":`${e.type}, read-only`}),o("span",{class:"grow"}),i&&e.type==="table"&&o(wn,{}),i&&e.type==="table"&&o("button",{class:"plain",onClick:()=>a(!0),children:"\
Insert row"}),o("button",{class:"plain",onClick:f,children:"Query\u2026"}),o(Te,{label:`Actions for ${e.name}`,class:"icon",actions:()=>u,children:o(_n,{})}),r&&
o(As,{table:e,close:c=>{a(!1),c&&t()}})]})}function Ds({table:e,filter:t}){let[n,r]=_(null),[a,s]=_(null),[i,l]=_(1),[u,f]=_(""),[c,m]=_(null),[p,d]=_(null),[h,
g]=_(0),v=H(null),b=q("execute")&&pt(e).length>0,k=rn(async w=>{let x=Qe.value?"none":"weak";try{r(await Cs(e,t,w,x)),f("")}catch(U){f(U.message)}},[e,t]);P(()=>{
k(a)},[a,k]),P(()=>{t&&mt(e,t,"1s").then(d)},[e,t]);let M=rn((w=[])=>{let x=w.map(U=>U.row.key.map(pe).join(", "));x.length&&J(`Row ${x.join("; ")} was changed \
by another client and was not overwritten.`),k(a),mt(e,"","200ms").then(U=>he.value={...he.value,[e.name]:U})},[k,a,e]),L=w=>{let x=w==="older"?n?.rows.at(-1):n?.
rows[0];x&&(l(Math.max(1,w==="older"?i+(n?.rows.length??0):i-Wt)),s({key:x.key,direction:w}))},{rows:O}=n??ml,E=t?p:he.value[e.name],F=pt(e),ee={columns:e.columns.
map(w=>w.name),numbered:!1,label:`Rows of ${e.name}`,value:(w,x)=>{let U=O[w];return U?kr(e,U,x):null},mark:(w,x)=>{let U=O[w]&&ht(e,O[w]);return U?x<0?`changed\
 ${U.isDeleted?"removed":""}`:U.changes.has(x)?"edited":"":""},link:(w,x)=>{let U=e.columns[x]?.name??"",zt=e.foreignKeys.find(Rr=>Rr.from.length===1&&Rr.from[0]===
U);return zt&&ye(zt.table,`${zt.to[0]??"rowid"} = ${De(O[w]?.cells[x]??null)}`)},selected:g,open:(w,x)=>{let U=O[w]?.cells[x];!(!b||e.columns[x]?.generated||U instanceof
Uint8Array&&U.length>hl)&&O[w]&&m({row:w,column:x,text:pe(kr(e,O[w],x))})},clear:(w,x)=>b&&O[w]&&xr(e,O[w],x,null)},Gt=w=>{let x=c&&O[c.row];x&&w!==null&&xr(e,x,
c.column,gl(e,c.column,w,x.cells[c.column]??null)),m(null),v.current?.element.focus()},te=O[h],we=i+O.length-1;return o("div",{class:"table",children:[o(_l,{table:e,
filter:t,onInserted:M}),o("form",{class:"where",onSubmit:w=>(w.preventDefault(),location.hash=ye(e.name,new FormData(w.currentTarget).get("filter"))),children:[
o("code",{children:"WHERE"}),o("input",{class:"mono",name:"filter","data-search":!0,defaultValue:t,placeholder:`${e.columns[1]?.name??e.columns[0]?.name} = \u2026`,
"aria-label":"Filter",autocomplete:"off",spellcheck:!1})]}),u&&o("p",{class:"error",role:"alert",children:u}),n&&O.length===0&&!u?o("p",{class:"result-body empt\
y",children:t?"No matching rows.":"No rows yet."}):n?o(kn,{source:n,rows:O.length,version:ge.value,options:ee,grid:w=>v.current=w}):o("p",{class:"result-body em\
pty soft delayed",children:u?"":"Loading\u2026"}),c&&v.current&&o(vl,{grid:v.current,editing:c,onDone:Gt}),o("div",{class:"foot",children:[o("span",{role:"statu\
s",children:O.length>0&&`${$(i)}\u2013${$(we)}${typeof E=="number"?` of ${$(E)}`:""}${F.length?`, sorted by ${F.join(", ")} descending`:""}`}),o("span",{class:"\
grow"}),b&&te&&o("button",{onClick:()=>Ts(e,te),children:[ht(e,te)?.isDeleted?"Keep":"Delete"," row ",te.key.map(pe).join(", ").slice(0,40)]}),o("button",{disabled:!n?.
hasNewer,onClick:()=>L("newer"),children:"\u2039 Newer"}),o("button",{disabled:!n?.hasOlder,onClick:()=>L("older"),children:"Older \u203A"})]}),o(bl,{table:e,onSaved:M})]})}var yl="200ms";async function wl({tables:e}){for(let t of e){if(I.value?.tables!==e||document.hidden||N.value)return;t.type==="table"&&(he.value={...he.value,[t.
name]:await mt(t,"",yl)})}}function xl({table:e}){let t=he.value[e.name];if(t===void 0)return null;if(t!==null)return o("span",{children:$(t)});let n=async()=>{
he.value={...he.value,[e.name]:await mt(e)}};return o("button",{class:"count","aria-label":`Count the rows of ${e.name}`,onClick:n,children:"?"})}function Sl({tables:e,
selected:t}){let[n,r]=_(""),a=e.filter(u=>u.name.toLowerCase().includes(n.toLowerCase())),s=new Set([...ge.value.values()].map(u=>u.table.name)),i=u=>o("li",{children:[
o("a",{href:ye(u.name),"aria-current":u===t?"true":void 0,class:s.has(u.name)?"edited":"",title:u.name,children:u.name}),o(xl,{table:u})]}),l=a.filter(u=>u.type===
"view");return o("nav",{class:"list","aria-label":"Tables",children:[o("input",{type:"search","data-search":!0,placeholder:"Find a table","aria-label":"Find a t\
able",value:n,onInput:u=>r(u.currentTarget.value),onKeyDown:u=>u.key==="Enter"&&a[0]&&(location.hash=ye(a[0].name))}),o("ul",{children:a.filter(u=>u.type!=="vie\
w").map(i)}),l.length>0&&o("h2",{children:"Views"}),o("ul",{children:l.map(i)})]})}var kl=`CREATE TABLE pet (
  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL,
  weight REAL
);`;function Os({rest:e}){P(()=>{re().then(()=>I.value&&wl(I.value))},[]);let[t="",n=""]=e,r=I.value;if(!r)return o("section",{class:"page empty soft delayed",children:gn.
value||"Loading\u2026"});if(r.tables.length===0)return o("section",{class:"page empty",children:["No tables yet. ",q("execute")&&o("button",{class:"link",onClick:()=>Rn(
kl),children:"Create one"})]});let a=r.tables.find(s=>s.name===t)??(t?void 0:r.tables[0]);return o("section",{class:"page data",children:[o(Sl,{tables:r.tables,
selected:a}),a?o(Ds,{table:a,filter:n},`${a.name}/${n}`):o("p",{class:"empty",children:["Table ",t," does not exist."]}),a&&o(Ps,{table:a},a.name)]})}var ae=y("");function Cr(){let e=document.documentElement,t=e.dataset.theme==="dark"?"light":"dark";e.dataset.theme=t,localStorage.setItem("theme",t)}var An=(e,t)=>({
name:e,kind:"page",keys:`G ${t}`,go:()=>location.hash=e.toLowerCase()});function El(){let e=I.value?.tables??[],t=B.value.filter(n=>n.id!==T.value&&n.api_addr);
return[An("Cluster","C"),An("Query","Q"),An("Data","D"),An("Backup","B"),...e.map(({name:n,type:r})=>({name:n,kind:r,go:()=>location.hash=`data/${encodeURIComponent(
n)}`})),...t.map(n=>({name:n.id,kind:"node",go:()=>location.assign(Re(n))})),...q("snapshot")?[{name:"Check consistency\u2026",kind:"action",go:vn},{name:"Take \
snapshot\u2026",kind:"action",go:bn}]:[],{name:"Toggle theme",kind:"action",go:Cr},{name:"Keyboard shortcuts",kind:"action",keys:"?",go:()=>ae.value="shortcuts"}]}
function Is(){return ae.value==="palette"?o(Cl,{}):null}function Cl(){let[e,t]=_(""),[n,r]=_(0),a=El().filter(({name:l})=>l.toLowerCase().includes(e.toLowerCase())).
slice(0,9),s=l=>{ae.value="",l?.go()},i=l=>{let u={ArrowDown:1,ArrowUp:-1}[l.key];u&&(l.preventDefault(),r((n+u+a.length)%Math.max(1,a.length))),l.key==="Enter"&&
s(a[n])};return o(qe,{label:"Go to",class:"finder",onClose:()=>ae.value="",children:[o("input",{class:"find-field",placeholder:"Search pages, tables, nodes and \
actions","aria-label":"Go to",role:"combobox","aria-expanded":"true","aria-controls":"found","aria-activedescendant":a[n]?`found-${n}`:void 0,autofocus:!0,value:e,
onInput:l=>{t(l.currentTarget.value),r(0)},onKeyDown:i}),o("ul",{class:"found",id:"found",role:"listbox","aria-label":"Matches",children:a.map((l,u)=>o("li",{id:`\
found-${u}`,role:"option","aria-selected":u===n,onClick:()=>s(l),children:[l.name,o("span",{children:l.kind}),l.keys&&o("kbd",{children:l.keys})]}))})]})}var $l=[
["G then C, Q, D, B","Cluster, Query, Data, Backup"],["Ctrl K","go to a page, table, node or action"],["/","focus the search or filter field"],["Ctrl \u21B5","r\
un the statement, or save edits"],["Ctrl \u21E7 \u21B5","run all statements"],["\u2191 in an empty editor","recall previous queries"],["arrows, Home, End","move\
 in a table"],["\u21B5","edit a cell, or show its full value"],["Del","set a cell to NULL"],["Ctrl C","copy a cell"],["Esc","close a dialog, or leave the table"]];
function Us(){return ae.value!=="shortcuts"?null:o(qe,{label:"Keyboard shortcuts",onClose:()=>ae.value="",children:[o("h2",{children:"Keyboard shortcuts"}),o("p",
{class:"soft",children:"Ctrl is \u2318 on a Mac."}),o("dl",{class:"keys",children:$l.map(([e,t])=>o("div",{children:[o("dt",{children:o("kbd",{children:e})}),o(
"dd",{children:t})]}))}),o("form",{onSubmit:e=>(e.preventDefault(),ae.value=""),children:o("button",{class:"plain",autofocus:!0,children:"Close"})})]})}var Tl={c:"cluster",q:"query",d:"data",b:"backup"},Rl=e=>{let t=e.composedPath()[0];return t instanceof HTMLElement&&(t.matches("input, textarea, select")||t.isContentEditable)};
function Hs(){let e="";addEventListener("keydown",t=>{if((t.ctrlKey||t.metaKey)&&t.key.toLowerCase()==="k"){t.preventDefault(),ae.value=ae.value==="palette"?"":
"palette";return}if(Rl(t)||t.ctrlKey||t.metaKey||t.altKey||document.querySelector("dialog[open]"))return;let n=Tl[t.key];if(e==="g"&&n)location.hash=n;else if(t.
key==="?")ae.value="shortcuts";else if(t.key==="/"){let r=document.querySelector("main [data-search]");r&&t.preventDefault(),r?.focus()}e=t.key})}var $r={cluster:Yo,query:Es,data:Os,backup:Bo},Bs=y(location.hash.slice(1));addEventListener("hashchange",()=>Bs.value=location.hash.slice(1));function Ll(){let[
e="",...t]=Bs.value.split("/");return{name:e in $r?e:"cluster",rest:t.map(decodeURIComponent)}}function Nl(){let e=N.value?"unreachable":R.value&&!Z.value?"no l\
eader":"",t=B.value.find(a=>a.id===T.value)?.voter===!1,n=e||(fe.value?"leader":t?"read replica":"follower"),r=()=>[...B.value.filter(a=>a.id!==T.value&&a.api_addr).
map(a=>({name:`Open ${a.id}'s console`,href:Re(a,location.hash)})),{name:`Version ${R.value?.build.version.replace(/^v/,"")}`,href:"/licenses"},...ke.value.user?
[{name:`Signed in as ${ke.value.user}`,run:()=>{}}]:[]];return T.value?o(Te,{label:`This console is served by ${T.value}, ${n}. Open another node's console`,class:`\
here ${e?"bad":fe.value?"is-leader":""}`,actions:r,children:[o("b",{children:T.value})," ",o("i",{children:n})]}):null}function Ml({name:e}){return o("header",{
class:"top",children:[o("a",{class:"brand",href:"#cluster","aria-label":"Quorlite home",children:[o("svg",{viewBox:"0 0 18 18","aria-hidden":"true",children:[o(
"path",{class:"lead",d:"M3 4.5h11"}),o("path",{d:"M6 9h8M1 13.5h13"}),o("path",{d:"M15.5 1v16"})]}),o("span",{children:"Quorlite"})]}),o("nav",{class:"pages","a\
ria-label":"Pages",children:Object.keys($r).map(t=>o("a",{href:`#${t}`,"aria-current":t===e?"page":void 0,children:t.replace(/^./,n=>n.toUpperCase())}))}),o(Nl,
{}),o("button",{class:"find",onClick:()=>ae.value="palette",children:["Go to\u2026 ",o("kbd",{children:"Ctrl K"})]}),o("button",{class:"icon","aria-label":"Togg\
le theme",onClick:Cr,children:o("svg",{viewBox:"0 0 16 16","aria-hidden":"true",children:[o("circle",{cx:"8",cy:"8",r:"6.2"}),o("path",{class:"fill",d:"M8 1.8a6\
.2 6.2 0 0 1 0 12.4z"})]})})]})}function Pl({name:e}){let t=yn();return e==="cluster"||t.level!=="critical"?null:o("p",{class:"banner",role:"status",children:[o(
"b",{children:t.title})," ",t.text,t.showOtherConsoles&&o(lr,{})]})}function Al(){let{name:e,rest:t}=Ll(),n=$r[e];return o(S,{children:[o("a",{class:"skip",href:"\
#main",onClick:r=>(r.preventDefault(),document.querySelector("main")?.focus()),children:"Skip to content"}),o(Ml,{name:e}),o(Pl,{name:e}),o("main",{id:"main",tabIndex:-1,
children:o(n,{rest:t})}),o("p",{class:"toast",role:"status",hidden:!Mt.value,children:Mt.value}),o(Po,{}),o(Is,{}),o(Us,{}),o(Go,{})]})}Se(()=>{let e=yn(),t=e.level?
e.title.replace(/[:.].*/,""):Z.value?`${Z.value} is the leader`:"";document.title=t?`${t} \xB7 Quorlite`:"Quorlite"});Hs();wo();var Tr=document.createElement("d\
iv");Tr.id="app";document.body.append(Tr);Fr(o(Al,{}),Tr);
